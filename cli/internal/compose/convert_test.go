package compose

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/google/go-cmp/cmp"

	"github.com/supnode/supnode/cli/internal/compose/keys"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

const shopFile = "testdata/shop/compose.yaml"

var shell = []string{"FROM_SHELL=yes", "PG_VERSION=16"}

func convertFile(t *testing.T, name string, known Known) (*Result, error) {
	p, err := Load(t.Context(), Options{Files: []File{{name, must(os.ReadFile(name))}}, Environ: append(shell, "HOME=home")})
	if err != nil {
		return nil, err
	}
	return p.Convert(known)
}

// convertText converts a project in a new directory. files has names and contents in turn.
func convertText(t *testing.T, text string, known Known, files ...string) (*Result, error) {
	t.Chdir(t.TempDir())
	for pair := range slices.Chunk(append(files, "compose.yaml", text), 2) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(pair[0]), 0o755), os.WriteFile(pair[0], []byte(pair[1]), 0o644), os.Chmod(pair[0], 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return convertFile(t, "compose.yaml", known)
}

func TestShop(t *testing.T) {
	golden := must(filepath.Abs("testdata/shop.golden"))
	dir := t.TempDir() // the modes of a checkout depend on the umask
	must(0, os.CopyFS(dir+"/testdata", os.DirFS("testdata")))
	t.Chdir(dir)
	must(0, errors.Join(os.Chmod("testdata/shop/base/redis.conf", 0o644), os.Chmod("testdata/shop/conf/shop.conf", 0o644), os.Chmod("testdata/shop/conf/init.sh", 0o755)))
	r := must(convertFile(t, shopFile, Known{}))
	if strings.Contains(string(r.Manifest), "w0rd") {
		t.Error("the manifest has the password")
	}
	got := string(must(yamlfile.FromJSON(r.Manifest)))
	for _, name := range sortedKeys(r.Secrets) {
		got += fmt.Sprintf("# secret %s: %q\n", name, string(r.Secrets[name]))
	}
	for _, b := range r.Builds {
		got += strings.ReplaceAll(fmt.Sprintln("# build", b.Name, b.Services, b.Args), must(os.Getwd()), ".")
	}
	got += "# " + strings.Join(r.Warnings, "\n# ") + "\n"
	if *update {
		must(0, os.WriteFile(golden, []byte(got), 0o644))
	}
	if diff := cmp.Diff(string(must(os.ReadFile(golden))), got); diff != "" {
		t.Error(diff)
	}
}

func TestEveryKeyOfTheSpecificationHasARule(t *testing.T) {
	used := map[string]bool{}
	for _, path := range schema.AttributePaths() {
		parts := slices.DeleteFunc(path.Parts(), func(part string) bool { return part == "[]" })
		if parts[0] == "jobs" && len(parts) > 1 {
			parts[0] = "services"
		}
		pattern := ""
		for i, key := range parts {
			below, r, known := keys.RuleOf(pattern, key)
			if key == "*" && i == len(parts)-1 && !known { // the user's own names, as in environment
				break
			}
			if used[below] = true; !known {
				t.Errorf("%s is neither converted, refused nor cosmetic", path)
			}
			if pattern = below; r.Kind != keys.Converted {
				if known && r.Reason == "" {
					t.Errorf("%s has no reason", below)
				}
				break
			}
		}
	}
	if len(used) < 200 {
		t.Errorf("the schema has only %d keys", len(used))
	}
}

func TestRefusals(t *testing.T) {
	const head = "services:\n  a:\n    image: x\n    " // the text of a case begins in line 4
	for _, c := range []struct {
		text, want, accept string
		files              []string
	}{
		{text: "privileged: true", want: "4:5: privileged is not supported", accept: "privileged"},
		{text: "ulimits:\n      nofile: 99\n      memlock: -1", want: "6:7: ulimits.memlock is not", accept: "ulimits.memlock"},
		{text: "ports:\n    - 80:80\n    - 53:53/udp", want: "6:7: udp is not supported", accept: "udp"},
		{text: "volumes: [/run/docker.sock:/s:ro]", want: "4:15: docker.sock is not", accept: "docker.sock"},
		{text: "volumes: [vv:/v]\nvolumes:\n  vv:\n    driver_opts: {type: nfs}", want: "7:5: driver_opts is not"},
		{text: "security_opt: [no-new-privileges, 'seccomp=p.json']", want: "4:39: security_opt is not", accept: "security_opt"},
		{text: "volumes: [vv:/v]\n  b: {image: x, volumes: [vv:/v]}\nvolumes: {vv: {driver_opts: {type: tmpfs}}}", want: "driver_opts is not"},
		{text: "volumes: [vv:/v]\nvolumes: {vv: {driver_opts: {type: tmpfs, o: noexec}}}", want: "driver_opts is not"},
		{text: "extra_hosts: ['db:192.0.2.1']", want: "4:5: extra_hosts is not", accept: "extra_hosts"},
		{text: "imgae: x", want: "4:5: services.a.imgae is not a key of the Compose specification"},
		{text: "extends: {file: base.yaml, service: b}", files: []string{"base.yaml", "services:\n  b:\n    pid: host"}, want: "base.yaml:3:5: pid is not"},
		{text: "environment: {A: $UNSET}", want: "4:22: the variable UNSET is not set"},
		{text: "ports: ['${UNSET}:${UNSET}']", want: "4:13: the variable UNSET is not set"},
		{text: "user: ${UNSET:?choose one}", want: "4:11: the variable UNSET is required: choose one"},
		{text: "env_file: a.env", files: []string{"a.env", "A=s3cret$word"}, want: "the value of A refers to a variable that is not set"},
		{text: "env_file: a.env", files: []string{"a.env", "A=1\nB='s3cret"}, want: "is invalid; write NAME=VALUE"},
		{text: "env_file: a.env", files: []string{"a.env", "SELF=$SELF"}, want: "the value of SELF refers to the variable SELF"},
		{text: "env_file: a.env", files: []string{"a.env", "EARLY=$LATE\nLATE=1"}, want: "the value of EARLY refers to the variable LATE"},
		{text: "init: true\ninclude: [b/c.yaml, c/c.yaml]", want: "b/c.yaml:1:32: the variable U is not set", files: []string{
			"b/c.yaml", "services: {b: {image: x, user: $U}}", "c/c.yaml", "services: {c: {image: x, user: $U}}", "c/.env", "U=1"}},
		{text: "init: true\ninclude: [{path: b/c.yaml, project_directory: .}]", want: "base.yaml:1:32: user would put", files: []string{
			"b/c.yaml", "services: {b: {extends: {file: base.yaml, service: c}}}", "base.yaml", "services: {c: {image: x, user: $PASS}}", ".env", "PASS=s3cret"}},
		{text: "env_file: a.env", want: "4:15: env_file: open a.env"},
		{text: "env_file: .env", files: []string{".env.example", "A=s3cret"}, want: "4:15: .env does not exist; create it with `cp .env.example .env`"},
		{text: "env_file: a b/.env", files: []string{"a b/.env-dist", "", "a b/.a.env.dist", ""}, want: "`cp 'a b/.env-dist' 'a b/.env'`"},
		{text: "user: $A", files: []string{"sample.env", "A=s3cret"}, want: "`cp sample.env .env`"},
		{text: "ports: ['$A:$A']", files: []string{"env.template", "A=1"}, want: "`cp env.template .env`"},
		{text: "volumes: [./app.yml:/a]", files: []string{"app.example.yml", ""}, want: "`cp app.example.yml app.yml`"},
		{text: "ports: ['443:443/udp']", want: "4:13: udp is not supported", accept: "udp"},
		{text: "ports: ['53:53', '53:53/udp']", want: "4:22: udp is not supported", accept: "udp"},
		{text: "volumes: ['/srv:/d:rslave']", want: "propagation is not supported", accept: "volumes.bind.propagation"},
		{text: "environment: {A: 's3cret${'}", want: "write $$"},
		{text: "user: $DB_PASS", files: []string{".env", "DB_PASS=s3cret"}, want: "4:11: user would put the value of DB_PASS", accept: "DB_PASS"},
		{text: "user: $MYSQL_PWD", files: []string{".env", "MYSQL_PWD=s3cret"}, want: "the value of MYSQL_PWD", accept: "MYSQL_PWD"},
		{text: "user: $DB_PW", files: []string{".env", "DB_PW=s3cret"}, want: "the value of DB_PW", accept: "DB_PW"},
		{text: "user: $URL", files: []string{".env", "URL=pg://u:s3cret@db"}, want: "the value of URL", accept: "URL"},
		{text: "user: $DSN", files: []string{".env", "DSN=Host=db;Password=s3cret"}, want: "the value of DSN", accept: "DSN"},
		{text: "entrypoint: $KEY_TOOL -v", files: []string{".env", "KEY_TOOL=s3cret"}, want: "entrypoint would put", accept: "KEY_TOOL"},
		{text: "user: a${UNSET}", want: "UNSET is not set", accept: "unset.UNSET"},
		{text: "user: ${UNSET:?}\nx-supnode: {accept: [unset.UNSET]}", want: "UNSET is not set"},
		{text: "volumes: [~/data:/data]", want: "4:15: ~ is a directory of this machine"},
		{text: "volumes: [$PWD/data:/data]", want: "4:15: $PWD depends", accept: "PWD"},
		{text: "volumes: [/srv:/data]\n    scale: 2", want: "4:15: a can run on several nodes and writes to /srv", accept: "host-paths"},
		{text: "restart: on-failure:often", want: "is not a number of retries"},
		{text: "volumes: ['./d:/d:ro']", files: []string{"d/supnode-cluster.yaml", "1"}, want: "holds a cluster's keys"},
		{text: "user: $HOOK_SECRET_PATH", files: []string{".env", "HOOK_SECRET_PATH=s3cret"}, want: "the value of HOOK_SECRET_PATH"},
		{text: "user: $KEYCLOAK_PASSWORD", files: []string{".env", "KEYCLOAK_PASSWORD=s3cret"}, want: "the value of KEYCLOAK_PASSWORD"},
		{text: "volumes: [./app.conf:/app.conf]", want: "4:15: app.conf does not exist"},
		{text: "volumes: [./site:/site:ro]", want: "4:15: site does not exist", accept: "missing-mounts"},
		{text: "volumes: [./d:/a, ./d/e:/b]", want: "./d/e is inside ./d"},
		{text: "volumes: [./dd:/a, dd:/b]", want: "would both be the volume d"},
		{text: "volumes: [dd:/a, old:/b]\nname: p\nvolumes: {dd: {}, old: {name: dd}}", want: "the volume p_dd and the volume dd would both be"},
		{text: "volumes: [dd:/a]\n    scale: 2", want: "a has replicas"},
		{text: "networks: [m]\nnetworks: {m: {external: true}}", want: "5:16: network m is external", accept: "networks"},
		{text: "expose: [81]\n    networks: [m]\nnetworks: {m: {external: true}}", want: "--route a=HOST:81", accept: "external-network"},
		{text: "dns: 127.0.0.1", want: "4:5: dns is not supported", accept: "dns"},
		{text: "dns: 10.0.0.2\n  b: {image: x, networks: {default: {ipv4_address: 10.0.0.2}}}", want: "4:5: dns is not supported"},
		{text: "cap_add: [SYS_NICE, NET_ADMIN]", want: "cap_add is not supported", accept: "cap_add"},
		{text: "user: $B", files: []string{".env", "A=${HOST}\nB=$A"},
			want: "value of B refers to the variable HOST", accept: "unset.HOST"},
		{text: "env_file: a.env", files: []string{"a.env", "URL=$HOST/a"}, want: "refers to the variable HOST", accept: "unset.HOST"},
		{text: "env_file: a.env", files: []string{"a.env", "URL=u:a$s3cret@db"}, want: "the value of URL refers to a variable"},
		{text: "env_file: a.env", files: []string{"a.env", "PASSWORD=a$B"}, want: "the value of PASSWORD refers to a variable"},
		{text: "network_mode: none", want: "4:5: network_mode"},
		{text: "init: true\n  A: {image: x}", want: "are the same host name"},
		{text: "init: true\n  .b: {image: x}", want: `5:3: ".b" cannot be the ID`},
		{text: "healthcheck: {disable: true}\n  b: {image: x, depends_on: {a: {condition: service_healthy}}}", want: "5:30: a cannot become healthy"},
		{text: "restart: always\n  b: {image: x, depends_on: {a: {condition: service_completed_successfully}}}", want: "4:5: a must run to completion"},
		{text: "secrets: [s]\nsecrets: {s: {environment: UNSET}}", want: "5:11: secrets.s: the variable UNSET is not set"},
		{text: "x-supnode: {route: a.test}", want: "4:17: the route needs the container's port"},
		{text: "profiles: [other]", want: "no active service"},
	} {
		t.Run(c.want, func(t *testing.T) {
			_, err := convertText(t, head+c.text, Known{}, c.files...)
			if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, "s3cret") {
				t.Errorf("%s\ngot: %v", c.text, err)
			}
			if c.accept == "" {
				return
			}
			if _, err := convertText(t, head+c.text+"\nx-supnode: {accept: ["+c.accept+"]}", Known{}, c.files...); err != nil {
				t.Errorf("although it is accepted: %v", err)
			}
		})
	}
}

func TestValueThatAnUnsetVariableCutsIsNeverUsed(t *testing.T) {
	const head, want = "services:\n  a:\n    image: x\n    ", "refers to a variable that is not set"
	files := []string{".env", "PASSWORD=a$s3cret", "a.env", "URL=db://u:${PASSWORD:-b}@db"}
	for _, text := range []string{
		"environment: [PASSWORD]",
		"environment: {PASSWORD: }",
		"env_file: a.env",
		"build: {context: ., args: [PASSWORD]}",
		"build: {context: ., secrets: [s]}\nsecrets: {s: {environment: PASSWORD}}",
		"secrets: [s]\nsecrets: {s: {environment: PASSWORD}}",
	} {
		if _, err := convertText(t, head+text, Known{}, files...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want a refusal with %q", text, err, want)
		}
	}
	_, err := Load(t.Context(), Options{Files: []File{{"compose.yaml", []byte(head)}}, EnvFiles: []string{".env", "a.env"}})
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("a second --env-file: got %v, want a refusal with %q", err, want)
	}
	_, err = convertText(t, head, Known{}, ".env", "COMPOSE_PROJECT_NAME=shop$suffix")
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("the project's name: got %v, want a refusal with %q", err, want)
	}
	if _, err := convertText(t, head+"environment: {PASSWORD: own}", Known{}, files...); err != nil {
		t.Errorf("a project that does not use the value: %v", err)
	}
}

func TestMissingEnvFileIsReportedOnce(t *testing.T) {
	const text = "services:\n  a: {image: x, env_file: .env, user: $A}\n  b: {image: x, env_file: .env, user: $A}"
	_, err := convertText(t, text, Known{}, ".env.example", "A=1")
	if got := fmt.Sprint(err); strings.Count(got, "`cp ") != 1 || strings.Count(got, "A is not set") != 1 {
		t.Errorf("got %s", got)
	}
}

func TestPWDIsMountedOnlyFromTheProjectsDirectory(t *testing.T) {
	const mount = "services: {a: {image: x, volumes: [$PWD/data:/d]}}"
	must(convertText(t, "services: {a: {image: x}}", Known{}, "sub/c.yaml", mount))
	dir := must(os.Getwd())
	for _, c := range []struct{ text, pwd, want string }{
		{mount, dir, `["data:/d"]`},
		{mount, filepath.Dir(dir), "$PWD depends"},
		{"include: [sub/c.yaml]", dir, "$PWD depends"},
		{"services: {a: {extends: {file: sub/c.yaml, service: a}}}", dir, "$PWD depends"},
		{"services: {a: {image: x, environment: [A=$PWD/a]}}", dir, dir + "/a"},
		{"services: {a: {image: x, environment: {A: $PWD/a}, volumes: [$PWD/data:/d]}}", dir, dir + "/a"},
		{"services: {a: {image: x, environment: {A: $PWD/a}, x-supnode: {accept: [PWD]}}}", dir, "./a"},
		{"services: {a: {image: x, working_dir: $PWD}}", dir, "$PWD depends"},
	} {
		p := must(Load(t.Context(), Options{Files: []File{{"compose.yaml", []byte(c.text)}}, Environ: []string{"PWD=" + c.pwd}}))
		r, err := p.Convert(Known{})
		got := fmt.Sprint(err)
		if err == nil {
			got = string(r.Manifest) + string(r.Environment("a"))
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestConversions(t *testing.T) {
	const key = "-----BEGIN PRIVATE KEY-----\nAAAAAAAAAAAAAAAAAAAAAAAA\n"
	known := Known{Images: []sup.ResolvedImage{{Image: "data@sha256:0", Config: sup.ImageConfig{Volumes: []string{"/var/db", "/cache"}}}}}
	for _, c := range []struct {
		text, want string
		files      []string
	}{
		{text: "a: {image: data, tmpfs: /cache}", want: `"volumes":["a-var-db:/var/db"]`},
		{text: "a: {image: x, networks: [m]}\n  b: {image: x}\nnetworks: {m: {}}", want: `"private","networks":["m"]`},
		{text: "a: {image: x, networks: [m, n]}\n  b: {image: x, networks: [m]}\nnetworks: {m: {}, n: {}}", want: `"private","shutdown`},
		{text: "a: {image: x, networks: [m]}\n  b: {image: x, networks: [n]}\nnetworks: {m: {name: o}, n: {name: o}}",
			want: `"private","shutdown`},
		{text: "a: {image: x, networks: [m], ports: ['80:80']}\nnetworks: {m: {internal: true}}", want: `"internal","shutdown`},
		{text: "a: {image: x, networks: [m, default], ports: ['80:80']}\nnetworks: {m: {internal: true}}", want: `"private","publish"`},
		{text: "a: {image: x, networks: [m], x-supnode: {accept: [networks]}}\n  b: {image: x}\nnetworks: {m: {internal: true}}",
			want: `{"id":"a","image":"x","init":false,"network":"private","shutdown`},
		{text: "a: {image: x, networks: [m], ports: ['80:80']}\nnetworks: {m: {external: true}}", want: "external network m are cut off"},
		{text: "a: {image: x, dns: [127.0.0.11, 192.0.2.53]}", want: `"dns":["192.0.2.53"]`},
		{text: "a: {image: x, cap_add: [SYS_NICE]}", want: "runs without SYS_NICE"},
		{text: "a: {image: x, user: $B}", files: []string{".env", "UNUSED=$UNSET\nB=b"}, want: `"user":"b"`},
		{text: "a: {image: x, volumes: ['./d:/d:ro'], x-supnode: {accept: [missing-mounts]}}", want: `"${FILES_DIR}/d/empty:/d:ro"`},
		{text: "a: {image: x, volumes: [~/.netrc:/n]}", files: []string{"home/.netrc", "login"}, want: `"files":{"n":{"secret":`},
		{text: "a: {image: data, scale: 2}", want: `"private","shutdown_timeout":"10s","count":2`},
		{text: "a: {image: x, volumes: ['./d:/d:ro']}\n  b: {image: x, volumes: [./d:/d]}", want: `"volumes":["d:/d:ro"]`},
		{text: "a: {image: x, volumes: [./d:/d]}", files: []string{"d/row", "1"}, want: "./d has files, but would become the new, empty volume d"},
		{text: "a: {image: x, volumes: [vv:/d]}\nvolumes: {vv: {external: true, name: old}}", want: "the external volume old does not exist"},
		{text: "a: {image: x, volumes: [vv:/a, ww:/b]}\nname: p\nvolumes: {vv: {}, ww: {name: p_vv}}", want: `["vv:/a","vv:/b"]`},
		{text: "a: {image: x, environment: {A: 1}, secrets: [a.env]}\nname: p\nsecrets: {a.env: {file: f}}", files: []string{"f", "2"}, want: `"secret":"p.a.env-2"`},
		{text: "a: {image: x, env_file: a.env}", files: []string{"a.env", "A=1\nAB=${A:-$UNSET}$A\nC=\"$AB\\$UNSET$$\""}, want: `C="11$UNSET$"`},
		{text: "a: {image: x, volumes: [./k.pem:/k]}", files: []string{"k.pem", key}, want: `"files":{"k":{"secret":`},
		{text: "a: {image: x, volumes: ['./d:/d:ro']}", files: []string{"d/big", strings.Repeat("x", 1<<20)}, want: `"bundle":"d","mounts_only":true,"volumes":["${BUNDLE_DIR}:/d:ro"]`},
		{text: "a: {image: x, volumes: [./a.sql:/a]}", files: []string{"a.sql", strings.Repeat("x", 2<<20)}, want: `"${BUNDLE_DIR}/a.sql:/a:ro"`},
		{text: "a: {image: x, volumes: [/srv:/d], deploy: {placement: {constraints: [node.hostname==n1]}}}", want: `"selector":{"node":"n1"}`},
		{text: "a: {image: 'x:$KEYCLOAK_VERSION', user: $VALKEY_USER}", files: []string{".env", "KEYCLOAK_VERSION=26.0.1\nVALKEY_USER=u"}, want: `"x:26.0.1"`},
		{text: "a: {image: x, restart: always, volumes: [vv:/d]}", want: `["vv:/d"],"backoff":{"max":"30s"},"on_disconnect":"keep"}`},
		{text: "a: {image: x, read_only: true, security_opt: ['no-new-privileges=true']}", want: `"read_only":true,"no_new_privileges":true`},
		{text: "a: {image: x, read_only: true, x-supnode: {accept: [read_only]}}", want: `"init":false,"network"`},
		{text: "a: {image: x, volumes: [vv:/d]}\nvolumes: {vv: {driver_opts: {type: tmpfs, device: tmpfs}}}", want: `"private","tmpfs":["/d:mode=1777"]`},
		{text: "a: {image: x}", want: `"transient","max_retries":0`},
		{text: "a: {image: x}", want: "stay down once they exit, as under Docker: a;"},
		{text: "a: {image: x, ports: ['80:80']}", want: `"transient","backoff"`},
		{text: "a: {image: x, network_mode: host, x-supnode: {port: 80}}", want: `"transient","backoff"`},
		{text: "a: {image: x, x-supnode: {container_port: 80}}", want: `"transient","backoff"`},
		{text: "a: {image: x, x-supnode: {ready: {command: [ok]}}}", want: `"transient","backoff"`},
		{text: "a: {image: x, healthcheck: {test: [CMD, ok]}}", want: `"transient","backoff"`},
		{text: "a: {image: x}\n  b: {image: x, restart: always, depends_on: [a]}", want: `"transient","backoff"`},
		{text: "a: {image: x, logging: {driver: none}}", want: `"log":"none"`},
		{text: "a: {image: x}\n  b: {image: x, depends_on: {a: {condition: service_completed_successfully}}}", want: `"max_retries":0`},
		{text: "a: {image: x, restart: 'no'}", want: `"max_retries":0`},
		{text: "a: {image: x, restart: 'on-failure:10'}", want: `"max_retries":10`},
		{text: "a: {image: x, restart: on-failure}", want: `"transient","backoff"`},
		{text: "a: {image: x, healthcheck: {test: [CMD, ok]}}", want: `"ready":{"command":["ok"]`},
		{text: "a: {image: x}\n  b: {image: x, depends_on: [a], healthcheck: {test: ok}}\n  c: {image: x, depends_on: [b]}", want: `"after":["a"]}]`},
		{text: "a: {image: x, volumes: [/srv:/d]}", want: `["/srv:/d","host-paths:`},
		{text: "a: {image: x, volumes: ['/srv:/d:ro'], x-supnode: {on_disconnect: keep, replace_after: 1m}}", want: `["/srv:/d:ro"]`},
		{text: "a: {image: x, volumes: ['/usr:/d:ro']}", want: `["/usr:/d:ro"]`},
		{text: "a: {image: x, volumes: [/srv:/a], x-supnode: {selector: {node: n1}}}\n  b: {image: x, volumes: ['/srv/b:/b:ro']}", want: `["/srv:/a","host-paths:`},
		{text: "a: {image: x, volumes: [./d:/d]}", files: []string{"d/row", "1"}, want: "local changes to ./d are not deployed"},
		{text: "a: {image: x, volumes: ['./d:/d:ro']}", files: []string{"d/cert", "1", "d/key", key}, want: `"d/cert":{"from":"d/cert","mode":"0644"},"d/key":{"secret":`},
		{text: "a: {image: x}\n  b: {image: x, profiles: [p], ports: ['80:80']}", want: `"private","shutdown_timeout":"10s","count":0`},
		{text: "a: {image: x, depends_on: {b: {condition: service_healthy, required: false}}}\n  b: {image: x, profiles: [p]}", want: `"count":0`},
		{text: "a: {image: x}\n  b: {image: x, profiles: [p], env_file: none}", want: "cannot use the inactive service b: env_file"},
		{text: "a: {image: x}\n  b: {build: ., profiles: [p]}", want: "no active service builds its image"},
		{text: "a: {build: .}\n  b: {build: ., profiles: [p]}", want: "built for [a b]"},
		{text: "a: {image: x, extra_hosts: ['host.docker.internal:host-gateway']}", want: `"network":"private"`},
		{text: "a: {image: x, ports: ['443:443', '443:443/udp']}", want: "443/udp of a is not published"},
		{text: "a: {image: x, volumes: ['/usr:/e:ro,rprivate']}", want: `["/usr:/e:ro"]`},
		{text: "a: {image: x, command: []}", want: "the command of a is empty"},
		{text: "a: {image: x, ulimits: {nofile: {soft: 100, hard: 200}}}", want: "is raised to its hard limit"},
		{text: "a: {image: x, volumes: [{type: volume, target: /d, read_only: true}]}", want: `"volumes":["a-d:/d:ro"]`},
		{text: "a: {image: x, entrypoint: [], command: [p, q]}", want: `"command":"p","args":["q"]`},
		{text: "a: {image: x, user: '${PG_VERSION:-$UNSET}'}", want: `"user":"16"`},
		{text: "a: {image: x, env_file: a.env}", files: []string{"a.env", "\ufeffA='$UNSET'\r\n# $UNSET\r\n"}, want: `A="$UNSET"`},
		{text: "a: {image: x, env_file: [{path: a.env, format: raw}]}", files: []string{"a.env", "A='$B'"}, want: `A="'$B'"`},
		{text: "a: {image: mine}\n  b: {image: mine, build: .}", want: "built for [a b]"},
		{text: "a: {image: x}\n  b: {image: x, depends_on: {a: {condition: service_healthy}}}", want: `"ready":{"healthcheck":true`},
		{text: "a: {image: x}\njobs: {j: {image: x, triggers: {schedule: ['0 * * * *']}}}", want: `{"id":"j","schedule":{"cron":"0 * * * *"}`},
	} {
		t.Run(c.want, func(t *testing.T) {
			r, err := convertText(t, "services:\n  "+c.text, known, c.files...)
			if err != nil {
				t.Fatal(err)
			}
			got := string(r.Manifest)
			for _, value := range r.Secrets {
				got += "\n" + string(value)
			}
			for _, v := range r.Volumes {
				got += "\n" + v.Missing.Message
			}
			got += fmt.Sprint("\n", r.Warnings, r.Notes)
			for _, b := range r.Builds {
				got += fmt.Sprint("\nbuilt for ", b.Services)
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%s\ngot: %s", c.text, got)
			}
		})
	}
}

// TestAgreesWithDockerCompose compares the variables, commands and mounts of each service.
func TestAgreesWithDockerCompose(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	if version, err := exec.Command("docker-compose", "version", "--short").Output(); err != nil || strings.HasPrefix(string(version), "1.") {
		t.Skip("needs docker-compose 2.24 or later")
	}
	cmd := exec.Command("docker-compose", "-f", shopFile, "config", "--format=json")
	cmd.Env = append([]string{"HOME=" + t.TempDir()}, shell...)
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		t.Fatalf("%v: %s", err, exit.Stderr)
	}
	var theirs struct {
		Name     string
		Services map[string]struct {
			Entrypoint, Command []string
			Environment         map[string]*string
			Secrets, Configs    []struct{ Target string }
			Volumes             []struct{ Target string }
		}
	}
	must(0, json.Unmarshal([]byte(strings.ReplaceAll(string(out), "$$", "$")), &theirs)) // it escapes its output
	var ours struct {
		Children []struct {
			ID string
			sup.ExecArgs
		}
	}
	r := must(convertFile(t, shopFile, Known{}))
	if must(0, json.Unmarshal(r.Manifest, &ours)); r.Name != theirs.Name || len(ours.Children) != len(theirs.Services) {
		t.Fatalf("%s has %d services, but Compose has %s with %v", r.Name, len(ours.Children), theirs.Name, slices.Sorted(maps.Keys(theirs.Services)))
	}
	for _, child := range ours.Children {
		s := theirs.Services[child.ID]
		var want, got []string
		for _, name := range sortedKeys(s.Environment) {
			if value := s.Environment[name]; value != nil {
				want = append(want, name+"="+*value)
			}
		}
		for _, m := range slices.Concat(s.Volumes, s.Secrets, s.Configs) {
			want = append(want, m.Target)
		}
		got = must(envfile.ParseSecret(r.Secrets[child.EnvSecret]))
		for _, m := range child.Volumes {
			got = append(got, sup.ParseMount(m).Target)
		}
		for _, m := range child.Tmpfs {
			got = append(got, strings.Split(m, ":")[0])
		}
		slices.Sort(want)
		slices.Sort(got)
		if child.Command != "" {
			got = append(got, child.Command)
		}
		if diff := cmp.Diff(slices.Concat(want, s.Entrypoint, s.Command), append(got, child.Args...)); diff != "" {
			t.Errorf("%s (-Compose +supnode):\n%s", child.ID, diff)
		}
	}
}

func TestWriterOfAHostPathMustStayOnOneNode(t *testing.T) {
	for placement, want := range map[string]bool{
		"deploy: {placement: {constraints: [node.labels.disk==ssd]}}": true,
		"x-supnode: {require: {disk: ssd}}":                           true,
		"x-supnode: {selector: {node: n1, fallback: random}}":         true,
		"x-supnode: {require: {disk: ssd}, accept: [host-paths]}":     false,
		"deploy: {placement: {constraints: [node.hostname==n1]}}":     false,
		"x-supnode: {selector: {node: n1}}":                           false,
		"deploy: {mode: global}":                                      false,
	} {
		t.Run(placement, func(t *testing.T) {
			_, err := convertText(t, "services: {a: {image: x, volumes: [/srv:/d], "+placement+"}}", Known{})
			if refused := strings.Contains(fmt.Sprint(err), "can run on several nodes"); refused != want || !refused && err != nil {
				t.Errorf("got the error %v, want a refusal: %t", err, want)
			}
		})
	}
}

func TestChecksSeeOnlyMergedValues(t *testing.T) {
	for _, c := range []struct {
		base, override string
		refused        bool
	}{
		{"user: $UNSET", "user: u", false},
		{"user: u", "user: $UNSET", true},
		{"command: [a, $UNSET]", "command: [b]", false},
		{"environment: [A=$UNSET]", "environment: {A: 1}", false},
		{"environment: [A=$UNSET]", "environment: {B: 1}", true},
		{"environment: {<<: {A: $UNSET}}", "environment: [B=1]", true},
		{"environment: [A=$UNSET]", "environment: !override [B=1]", false},
		{"volumes: [~/d:/d]", "volumes: [{type: volume, source: vv, target: /d}]", false},
		{"volumes: [~/d:/d]", "volumes: [vv:/e]", true},
		{"volumes: [~/d:/d], depends_on: [none]", "volumes: !reset [], depends_on: !reset []", false},
		{"healthcheck: {test: a$UNSET}", "healthcheck: {retries: 1}", true},
		{"tmpfs: /a$UNSET", "tmpfs: /b", true},
		{"user: u", "extends: b, profiles: !reset []}, b: {image: x, user: $UNSET, profiles: [p]", true},
	} {
		file := func(name, text string) File { return File{name, []byte("services: {a: {image: x, " + text + "}}")} }
		p, err := Load(t.Context(), Options{Files: []File{file("a.yaml", c.base), file("b.yaml", c.override)}})
		if err == nil {
			_, err = p.Convert(Known{})
		}
		if (err != nil) != c.refused {
			t.Errorf("%s with the override %s: got the error %v", c.base, c.override, err)
		}
	}
}

func TestMountedFilesKeepTheirModes(t *testing.T) {
	must(convertText(t, "{name: p, services: {a: {image: x, volumes: ['./d/key:/k:ro', './d:/d:ro']}}}", Known{}, "d/key", "1", "outside", "2"))
	must(0, errors.Join(os.Chmod("d/key", 0o640), os.Symlink("key", "d/link")))
	const want = `{"k":{"secret":"p.d-key","mode":"0640"},"d/key":{"secret":"p.d-key","mode":"0640"},"d/link":{"secret":"p.d-link","mode":"0640"}}`
	if got := must(convertFile(t, "compose.yaml", Known{})).Manifest; !strings.Contains(string(got), want) {
		t.Errorf("got %s", got)
	}
	must(0, os.Symlink("../outside", "d/out"))
	if _, err := convertFile(t, "compose.yaml", Known{}); !strings.Contains(fmt.Sprint(err), "outside the bundle") {
		t.Errorf("a link that leaves the directory: %v", err)
	}
}

// The expected manifest is the output of the last release.
func TestLegacyProjectKeepsItsManifest(t *testing.T) {
	text, released := must(os.ReadFile("testdata/legacy.yaml")), must(os.ReadFile("testdata/legacy.json"))
	must(convertText(t, string(text), Known{}, "conf/app.ini", "1", "start.sh", "2"))
	must(0, errors.Join(os.Chmod("conf/app.ini", 0o600), os.Chmod("start.sh", 0o700)))
	var want, got any
	r := must(convertFile(t, "compose.yaml", Known{Legacy: true, Version12: true}))
	must(0, errors.Join(json.Unmarshal(released, &want), json.Unmarshal(r.Manifest, &got)))
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}

	current := must(convertFile(t, "compose.yaml", Known{}))
	must(0, os.WriteFile("compose.yaml", append(text, "x-supnode: {compose: true}"...), 0o644))
	if r := must(convertFile(t, "compose.yaml", Known{Legacy: true})); !slices.Equal(r.Manifest, current.Manifest) {
		t.Errorf("with compose: true, got %s, want %s", r.Manifest, current.Manifest)
	}
}

func TestLegacyProjectGetsNoFurtherDependencies(t *testing.T) {
	r := must(convertText(t, `services:
  a: {image: x}
  b: {image: x, scale: 2, depends_on: [a], healthcheck: {test: ok}}
  c: {image: x, depends_on: [b]}`, Known{Legacy: true}))
	if strings.Count(string(r.Manifest), `"after"`) != 1 {
		t.Errorf("only b should wait: %s", r.Manifest)
	}
}

func TestUnneededHealthcheckWithCredentialIsOmitted(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".env"), []byte("DB_PASSWORD=s3cret"), 0o600); err != nil {
		t.Fatal(err)
	}
	text := "services: {db: {image: x, healthcheck: {test: mysqladmin ping -p$DB_PASSWORD}}}"
	p, err := Load(t.Context(), Options{Files: []File{{filepath.Join(dir, "compose.yaml"), []byte(text)}}})
	if err != nil {
		t.Fatal(err)
	}
	r, err := p.Convert(Known{})
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(r.Manifest), "s3cret") {
		t.Errorf("the manifest has the password:\n%s", r.Manifest)
	}
}

func TestIPv6AddressOfAPortNeedsNoBrackets(t *testing.T) {
	for port, want := range map[string]string{
		"::1:6000:6000": "[::1]:6000", "[::1]:6000:6000": "[::1]:6000", "2001:db8::1:80:8080/tcp": "[2001:db8::1]:80",
		":::6000:6000": "[::]:6000", "127.0.0.1:6000:6000": "127.0.0.1:6000",
	} {
		r, err := convertText(t, fmt.Sprintf("services: {a: {image: x, ports: [%q]}}", port), Known{})
		if err != nil {
			t.Errorf("%s: %v", port, err)
		} else if !strings.Contains(string(r.Manifest), `"`+want+`"`) {
			t.Errorf("%s: the manifest is %s, want it to listen on %s", port, r.Manifest, want)
		}
	}
}

func TestErrorInTheManifestNamesTheKeyThatWasWritten(t *testing.T) {
	r := must(convertText(t, `services:
  a:
    image: x
    working_dir: app
    stop_grace_period: 1s
    mem_reservation: 1m
    x-supnode: {count: 2}
`, Known{}))
	for field, want := range map[string]string{
		"args[0].dir": "4:5: a: working_dir:", "shutdown_timeout": "5:5: a: stop_grace_period:",
		"reserve.memory": "6:5: a: mem_reservation:", "count": "7:17: a: count:",
	} {
		got := r.Locate([]sup.FieldError{{Location: "children[0]." + field, Message: "wrong"}}).Error()
		if !strings.Contains(got, want) {
			t.Errorf("an error in %s is reported as %q, want %q", field, got, want)
		}
	}
}
