package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/secret"
	sup "github.com/supnode/supnode/supervisor"
)

// secretName holds the repository. No manifest or put can use a name with a colon.
const secretName = secret.BackupRepository

// maxSettings bounds the bytes of a repository's location and variables.
const maxSettings = 32 << 10

var (
	// Some variables and back ends make restic run a program, which servers without exec must not allow.
	allowedVariable = regexp.MustCompile(
		`^(RESTIC_(PASSWORD|REST_USERNAME|REST_PASSWORD|COMPRESSION|PACK_SIZE|CACERT|TLS_CLIENT_CERT)|(AWS|B2|AZURE|GOOGLE|OS|ST)_[A-Z0-9_]+|(HTTPS?|NO)_PROXY)$`)
	allowedLocation = regexp.MustCompile(`^(/|(s3|rest|b2|azure|gs|swift):.|sftp:(//)?\w[\w.-]*(@[\w\[]|[:/]))`)
	userInfo        = regexp.MustCompile(`://(.*)@`)
)

var errNotSetUp = errors.New("backups are not set up; run `supnode backups setup`")

// repository is the content of the secret.
type repository struct {
	Location string            `json:"location"`
	Env      map[string]string `json:"env"`
	ID       string            `json:"id,omitempty"`
	// Cluster is the only cluster that writes to the repository. A recovery changes the cluster's ID, so a drill
	// cannot harm the backups of production.
	Cluster string `json:"cluster,omitempty"`
}

func (r repository) validate() error {
	var wrong []sup.FieldError
	add := func(at, format string, args ...any) {
		wrong = append(wrong, sup.FieldError{Location: at, Message: fmt.Sprintf(format, args...)})
	}
	if !allowedLocation.MatchString(r.Location) {
		add("repository", "use an absolute path, or a location that begins with s3:, sftp:, rest:, b2:, azure:, gs: or swift:")
	}
	if r.Env["RESTIC_PASSWORD"] == "" {
		add("env", "set RESTIC_PASSWORD, which encrypts the backups")
	}
	for _, name := range slices.Sorted(maps.Keys(r.Env)) {
		if !allowedVariable.MatchString(name) {
			add("env", "%.100q is not allowed; set only RESTIC_PASSWORD and the variables of the storage, such as AWS_ACCESS_KEY_ID", name)
		}
	}
	if all := strings.Join(r.environ(), ""); len(all) > maxSettings || strings.Contains(all, "\x00") {
		add("env", "the repository and its variables may have %d bytes, and no NUL", maxSettings)
	}
	if len(wrong) > 0 {
		return sup.InvalidSpec(wrong)
	}
	return nil
}

func (r repository) environ() []string {
	env := []string{"RESTIC_REPOSITORY=" + r.Location}
	for _, name := range []string{"PATH", "HOME", "SSL_CERT_FILE", "SSL_CERT_DIR"} {
		if value, set := os.LookupEnv(name); set {
			env = append(env, name+"="+value)
		}
	}
	for name, value := range r.Env {
		env = append(env, name+"="+value)
	}
	return env
}

// shown returns the location without credentials.
func (r repository) shown() string { return userInfo.ReplaceAllString(r.Location, "://") }

// secrets returns the texts that must not appear in errors.
func (r repository) secrets() (all []string) {
	if m := userInfo.FindStringSubmatch(r.Location); m != nil {
		if _, password, _ := strings.Cut(m[1], ":"); password != "" {
			plain, _ := url.PathUnescape(password)
			all = append(all, password, plain)
		}
	}
	for name, value := range r.Env {
		if all = append(all, envfile.Credentials(name, value)...); strings.HasSuffix(name, "_KEY") || strings.HasSuffix(name, "_SAS") {
			all = append(all, value)
		}
	}
	return slices.DeleteFunc(all, func(secret string) bool { return secret == "" })
}

// repository returns the stored repository.
func (s *Service) repository(state *fsm.State) (r repository, err error) {
	stored := state.Secret(secretName)
	if stored == nil {
		return r, errNotSetUp
	}
	value, err := s.config.Decrypt(stored)
	if err == nil {
		err = json.Unmarshal(value, &r)
	}
	return r, err
}

// writable is like repository, but also fails if this cluster must not write to it.
func (s *Service) writable(state *fsm.State) (repository, error) {
	r, err := s.repository(state)
	if err == nil && r.Cluster != state.Cluster() {
		err = errors.New(
			"backups are suspended because the cluster was recovered; restore its volumes, then run `supnode backups setup` again")
	}
	return r, err
}
