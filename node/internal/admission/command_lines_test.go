package admission

import (
	"testing"

	"github.com/supnode/supnode/fsm"
)

func TestSecretNeverArrivesAsItsReference(t *testing.T) {
	const (
		variable = `"secrets": {"PW": "password"}, `
		argument = `"arg_secrets": {"PW": "password"}, `
		inEnv    = "write ${PW} with secrets: {PW: password}"
		inArgs   = "write ${SECRET:PW} with arg_secrets: {PW: password}"
	)
	for fields, want := range map[string][]string{
		variable + `"command": "/db", "env": {"ROOT": "$PW"}`:                        {"$PW in env.ROOT", inEnv},
		variable + `"command": "/db", "env": {"URL": "db://u:$(PW)@db"}`:             {"$(PW) in env.URL", inEnv},
		variable + `"command": "/db", "args": ["--requirepass", "$PW"]`:              {"$PW in args", inArgs},
		argument + `"command": "/db", "args": ["--pass=%(ENV_PW)s"]`:                 {inArgs},
		variable + `"command": "/bin/sh", "args": ["-c", "db -p \"${SECRET:PW}\""]`:  {"write ${PW}"},
		argument + `"command": "/bin/sh", "args": ["-c", "db -p \"${SECRET:PWD}\""]`: {"add PWD to arg_secrets"},
		argument + `"command": "/bin/sh", "args": ["-c", "db -p \"${PW}\""]`:         {"from arg_secrets to secrets"},

		variable + `"command": "/db", "env": {"A": "$PWD/a", "B": "$2a$PW", "C": "${PW}", "D": "$${PW}"}`: nil,
		variable + `"command": "/bin/sh", "args": ["-c", "$PW"]`:                                          nil,
		variable + `"command": "/bin/sh", "args": ["-c", "db -p ${PW} ${SECRET:2}"]`:                      nil,
		variable + `"command": "/bin/su", "args": ["app", "-c", "db -p $PW"]`:                             nil,
		argument + `"command": "/bin/sh", "args": ["-c", "PW=${SECRET:PW}; db -p ${PW}"]`:                 nil,
	} {
		w := newWorld(t)
		w.do(fsm.Command{PutSecret: &fsm.PutSecret{Name: "password", Value: []byte("hunter2")}})
		w.wantRefusal(fields, w.childOf(fields), want...)
	}
}

func TestPermanentCommandCannotHandOffItsWork(t *testing.T) {
	const docker = `"command": "/usr/bin/docker", "args": ["run", "nginx"]`
	for fields, want := range map[string][]string{
		docker: {"Docker daemon", "set image"},
		`"command": "/bin/sh", "args": ["-c", "docker rm -f db; exec docker run db\n"]`: {"Docker daemon"},
		`"command": "/usr/bin/systemd-run", "args": ["--wait", "/opt/app"]`:             {"run the program directly"},

		docker + `, "schedule": {"every": "1h"}`:                                      nil,
		docker + `, "restart": "transient", "ready": {"exit": true}`:                  nil,
		docker + `, "restart": "temporary"`:                                           nil,
		`"command": "/bin/sh", "args": ["-c", "systemctl start vpn && exec /app"]`:    nil,
		`"command": "/bin/sh", "args": ["-c", "exec /app --driver docker run"]`:       nil,
		`"command": "/usr/bin/kubectl", "args": ["logs", "-f", "-l", "run=importer"]`: nil,
	} {
		w := newWorld(t)
		w.wantRefusal(fields, w.childOf(fields), want...)
	}

	w := newWorld(t)
	w.deployAsBefore(w.childOf(docker))
	w.wantRefusal("an unchanged child", w.childOf(docker))
	w.wantRefusal("a restart", fsm.Command{RestartChild: &fsm.RestartChild{Key: w.child("db").Key}})
	w.wantRefusal("a changed child", w.childOf(docker+`, "dir": "/tmp"`), "set image")
}
