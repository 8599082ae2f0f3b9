package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/envfile"
	sup "github.com/supnode/supnode/supervisor"
)

// A larger mount becomes the child's bundle, which leaves room in its files for the other mounts.
const maxFilesBytes, maxFilesEntries = sup.MaxFileBytes / 2, 500

// secret returns the name that the manifest gives to a value.
func (c *converter) secret(at entry, key, what string, value []byte) string {
	if len(value) > sup.MaxSecret {
		c.refuse(at, "%s has %d bytes, but a secret can have only %d", what, len(value), sup.MaxSecret)
	}
	base := fmt.Sprintf("%.40s.%.80s", c.Name, key)
	key = base
	for n := 2; c.Secrets[key] != nil && !slices.Equal(c.Secrets[key], value); n++ {
		key = fmt.Sprint(base, "-", n)
	}
	c.Secrets[key] = value
	return cmp.Or(c.known.Secrets[key], key)
}

// convertEnvironment turns env_file and environment into one secret.
func (s *service) convertEnvironment() {
	own, env := types.Mapping{}, types.Mapping{}
	for name, value := range s.config.Environment {
		if value != nil {
			own[name] = *value
		}
	}
	for _, file := range s.config.EnvFiles {
		values, err := readVariables(s.local(file.Path), file.Format, s.Project.config.Environment, own, env)
		if err != nil && (bool(file.Required) || !errors.Is(err, fs.ErrNotExist)) {
			s.refuse(s.item(path.Base(file.Path), s.path("env_file")...), "env_file: %s", err)
		}
		maps.Copy(env, values)
	}
	for name := range s.config.Environment { // a name without a value unsets the variable
		delete(env, name)
	}
	maps.Copy(env, own)
	if text, err := envfile.FormatSecret(env); err != nil {
		s.refuse(s.place("environment"), "environment: %s", err)
	} else if len(text) > 0 {
		s.child.put("env_secret", s.secret(s.place("environment"), s.Name+".env", "the environment of "+s.Name, text))
	}
}

// convertFiles mounts the secrets and configs of the service.
func (s *service) convertFiles() {
	for _, ref := range s.config.Secrets {
		target := cmp.Or(ref.Target, ref.Source)
		if !path.IsAbs(target) {
			target = path.Join("/run/secrets", target)
		}
		s.mountDeclared("secrets", types.FileReferenceConfig(ref), target, types.FileObjectConfig(s.Project.config.Secrets[ref.Source]))
	}
	for _, ref := range s.config.Configs {
		target := path.Join("/", cmp.Or(ref.Target, ref.Source))
		s.mountDeclared("configs", types.FileReferenceConfig(ref), target, types.FileObjectConfig(s.Project.config.Configs[ref.Source]))
	}
}

func (s *service) mountDeclared(section string, ref types.FileReferenceConfig, target string, f types.FileObjectConfig) {
	s.declared(section, ref.Source)
	at, mode, value := s.at(section, ref.Source), "0444", []byte(f.Content)
	if ref.Mode != nil {
		mode = fmt.Sprintf("%04o", *ref.Mode&0o777)
	}
	var err error
	switch _, set := s.Project.config.Environment[f.Environment]; {
	case bool(f.External):
		s.mountFile(target, object{{"secret", f.Name}, {"mode", mode}})
		return
	case f.File != "" && section == "configs":
		s.upload(at, f.File, target, mode)
		return
	case f.File != "":
		value, err = readSecret(s.local(f.File))
	case f.Environment != "" && !set && f.Content == "":
		err = fmt.Errorf("the variable %s is not set", f.Environment)
	}
	if err != nil {
		s.refuse(at, "%s.%s: %s", section, ref.Source, err)
	}
	s.mountSecret(at, ref.Source, target, mode, value)
}

func readSecret(file string) ([]byte, error) {
	if info, err := os.Stat(file); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() || info.Size() > sup.MaxSecret {
		return nil, fmt.Errorf("%s is not a file of at most %d bytes", file, sup.MaxSecret)
	}
	return os.ReadFile(file)
}

func (s *service) mountSecret(at entry, name, target, mode string, value []byte) {
	if len(value) == 0 { // a secret cannot be empty
		s.mountFile(target, object{{"content", ""}, {"mode", mode}})
	} else {
		s.mountFile(target, object{{"secret", s.secret(at, slug(name), name, value)}, {"mode", mode}})
	}
}

func (s *service) mountFile(target string, file object) {
	name := slug(target)
	for slices.ContainsFunc(s.files, func(f field) bool { return f.name == name }) {
		name += "_"
	}
	s.files.put(name, file)
	s.mount(sup.FilesDir+"/"+name, target, true)
}

// upload mounts a local file or directory read-only. mode applies to a file, and defaults to a public one.
func (s *service) upload(at entry, source, target, mode string) {
	local := s.local(source)
	info, err := os.Stat(local)
	if errors.Is(err, fs.ErrNotExist) {
		s.refuse(at, "%s does not exist; create it, or use a named volume for data", local)
		return
	} else if err != nil {
		s.refuse(at, "%s", err)
		return
	}
	if mode == "" && info.Mode()&0o100 != 0 {
		mode = "0555"
	}
	mode = cmp.Or(mode, "0444")
	packed, err := bundle.OpenAs(local, slug(target))
	if err != nil { // a file that looks private, such as a key, must not be in a bundle
		if value, unfit := readSecret(local); unfit == nil {
			s.mountSecret(at, source, target, mode, value)
		} else {
			s.refuse(at, "%s", err)
		}
		return
	}
	// With an entrypoint, a bundle would replace the image's working directory. An archive would be unpacked.
	canBundle := !s.hasBundle && (s.config.Entrypoint == nil || s.config.WorkingDir != "") && (info.IsDir() || !archiveName.MatchString(source))
	switch large := packed.Size > maxFilesBytes || packed.Entries > maxFilesEntries; {
	case large && canBundle:
		s.hasBundle = true
		s.child.put("bundle", source)
		if info.IsDir() {
			s.mount("${BUNDLE_DIR}", target, true)
		} else {
			s.mount("${BUNDLE_DIR}/"+path.Base(source), target, true)
		}
	case packed.Size > sup.MaxFileBytes:
		s.refuse(at, "%s is too large; a service can mount one large directory or file that is not an archive, and then needs "+
			"working_dir if it has an entrypoint; put the files in the image or in a volume", source)
	case info.IsDir():
		s.mountFile(target, object{{"from", source}})
	default:
		s.mountFile(target, object{{"from", source}, {"mode", mode}})
	}
}

var archiveName = regexp.MustCompile(`(?i)\.(zip|tar|tgz|tzst|txz|tbz2?|7z|rar|tar\.\w+)$`)
