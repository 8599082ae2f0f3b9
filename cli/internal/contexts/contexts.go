package contexts

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
)

const (
	// Local names the built-in context: the default address, without credentials.
	Local = "local"
	// DirEnv is the environment variable that overrides the directory of the file.
	DirEnv = "SUPNODE_CONFIG_DIR"
)

// Context is a saved connection.
type Context struct {
	Addrs []string `json:"addrs"`
	CA    string   `json:"ca,omitempty"` // PEM; if empty, the system's roots are trusted
	Token string   `json:"token,omitempty"`
}

// File holds the saved contexts.
type File struct {
	Current  string             `json:"current,omitempty"` // empty means Local
	Contexts map[string]Context `json:"contexts"`
}

// Path returns the location of the file.
func Path() (string, error) {
	dir := os.Getenv(DirEnv)
	if dir == "" {
		base, err := os.UserConfigDir()
		if err != nil {
			return "", fmt.Errorf("find the directory for contexts: %w; set %s", err, DirEnv)
		}
		dir = filepath.Join(base, "supnode")
	}
	return filepath.Join(dir, "contexts.yaml"), nil
}

// Load reads the file. A user without the file, or without access to a config directory, has no
// contexts: services and sudo often run with no home directory or with that of another user.
func Load() (File, error) {
	f := File{Contexts: map[string]Context{}}
	path, err := Path()
	if err != nil {
		return f, nil
	}
	if _, err := os.Lstat(path); err != nil {
		return f, nil
	}
	src, err := yamlfile.Read(path)
	if err != nil {
		return f, fmt.Errorf("read the saved contexts: %w", err)
	}
	parsed, err := yamlfile.Parse(path, src)
	if err == nil {
		err = parsed.Decode(&f)
	}
	if wrong, ok := errors.AsType[yamlfile.Errors](err); ok { // an excerpt could show a token
		return f, fmt.Errorf("%s:%d:%d: invalid contexts file; correct or delete it", path, wrong[0].Line, wrong[0].Column)
	}
	return f, err
}

// Update changes the file under a lock. If change fails, nothing is written.
func Update(change func(*File) error) error {
	path, err := Path()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("save the contexts: %w", err)
	}
	release, err := durable.LockDir(filepath.Dir(path))
	if err != nil {
		return fmt.Errorf("save the contexts: %w", err)
	}
	defer release()
	f, err := Load()
	if err == nil {
		err = change(&f)
	}
	if err != nil {
		return err
	}
	text, err := json.Marshal(f)
	if err == nil {
		text, err = yamlfile.FromJSON(text)
	}
	if err == nil {
		err = durable.WriteFile(path, text)
	}
	if err != nil {
		return fmt.Errorf("save the contexts: %w", err)
	}
	return nil
}

// Names returns the names of all contexts, Local first.
func (f File) Names() []string {
	return append([]string{Local}, slices.Sorted(maps.Keys(f.Contexts))...)
}

// Get returns a context by name.
func (f File) Get(name string) (Context, error) {
	if name == Local {
		return Context{Addrs: []string{httpclient.DefaultAddr}}, nil
	}
	c, ok := f.Contexts[name]
	if !ok {
		return c, fmt.Errorf("no context is named %q; the contexts are: %s", name, strings.Join(f.Names(), ", "))
	}
	return c, nil
}

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$`)

// CheckName returns an error if a context cannot be saved under name.
func CheckName(name string) error {
	switch {
	case name == Local:
		return fmt.Errorf("the context name %q is reserved for %s", Local, httpclient.DefaultAddr)
	case !validName.MatchString(name):
		return fmt.Errorf("%q is not a context name: use 1 to 63 letters, digits, _, . and -, beginning with a letter or digit", name)
	}
	return nil
}

// TLS returns the configuration that trusts the context's CA, or nil if it has none.
func (c Context) TLS() (*tls.Config, error) {
	if c.CA == "" {
		return nil, nil
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(c.CA)) {
		return nil, errors.New("the CA contains no PEM certificate")
	}
	return &tls.Config{RootCAs: roots}, nil
}

// Normalize validates a context and returns it with one complete URL per address.
func (c Context) Normalize() (Context, error) {
	config, err := c.TLS()
	if err != nil {
		return c, err
	}
	if err := CheckToken(c.Token); err != nil {
		return c, err
	}
	c.Addrs, err = httpclient.ParseAddrs(c.Addrs, config != nil)
	return c, err
}

// CheckToken returns an error if a token cannot be sent in a header.
func CheckToken(token string) error {
	if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return errors.New("invalid token: it contains whitespace or non-ASCII characters")
	}
	return nil
}

// has reports whether all the addresses are the context's.
func (c Context) has(addrs []string) bool {
	urls, err := httpclient.ParseAddrs(addrs, c.CA != "")
	return err == nil && !slices.ContainsFunc(urls, func(u string) bool { return !slices.Contains(c.Addrs, u) })
}
