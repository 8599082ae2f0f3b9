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

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/localdir"
	"github.com/supnode/supnode/cli/internal/compose/vars"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/manifest/envfile"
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
	if !s.accepts("PWD") { // which makes it "." everywhere
		s.Uses.SetPWD(own, s.Find(s.path("environment")...), s.pwd)
	}
	for _, file := range s.config.EnvFiles {
		at := s.Item(path.Base(file.Path), s.path("env_file")...)
		s.checkReferences(at, s.dotEnv.UsedBy(s.local(file.Path)))
		values, err := vars.Read(s.local(file.Path), file.Format, s.Project.config.Environment, own, env)
		if refs, ok := errors.AsType[vars.UnsetError](err); ok {
			s.checkReferences(at, refs)
		} else if err != nil && (bool(file.Required) || !errors.Is(err, fs.ErrNotExist)) {
			s.refuseOnce(at, "%s", cmp.Or(vars.SampleAdvice(s.local(file.Path)), "env_file: "+err.Error()))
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
		s.environment = text
		s.child.put("env_secret", s.secret(s.place("environment"), s.Name+".env", "the environment of "+s.Name, text))
	}
}

// Environment returns the value of the env_secret of a service or of one of its replicas.
func (r *Result) Environment(id sup.ChildID) (text []byte) {
	for _, s := range r.services {
		if s.Name == string(id) {
			return s.environment
		} else if s.Name == replicaSuffix.ReplaceAllString(string(id), "") {
			text = s.environment
		}
	}
	return text
}

var replicaSuffix = regexp.MustCompile(`\.\d+$|@.*`)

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
	at, mode, value := s.At(section, ref.Source), "0444", []byte(f.Content)
	if ref.Mode != nil {
		mode = fmt.Sprintf("%04o", *ref.Mode&0o777)
	}
	s.checkReferences(at, s.dotEnv.Unset[f.Environment])
	var err error
	switch _, set := s.Project.config.Environment[f.Environment]; {
	case bool(f.External):
		s.mountFile(target, object{{"secret", f.Name}, {"mode", mode}})
		return
	case f.File != "" && section == "configs":
		s.upload(at, f.File, target, mode)
		return
	case f.File != "":
		value, err = localdir.ReadSecret(s.local(f.File))
	case f.Environment != "" && !set && f.Content == "":
		err = fmt.Errorf("the variable %s is not set", f.Environment)
	}
	if err != nil {
		s.refuse(at, "%s.%s: %s", section, ref.Source, err)
	}
	s.mountFile(target, s.secretFile(at, ref.Source, mode, value))
}

func (c *converter) secretFile(at entry, name, mode string, value []byte) object {
	if len(value) == 0 { // a secret cannot be empty
		return object{{"content", ""}, {"mode", mode}}
	}
	return object{{"secret", c.secret(at, slug(name), name, value)}, {"mode", mode}}
}

// privateFile is secretFile for a mounted file that the project does not declare as a secret.
func (c *converter) privateFile(at entry, source, mode string, value []byte) object {
	if len(value) > 0 {
		c.advise(at, "%s is stored as a secret, because its name, content or mode marks it as private", source)
	}
	return c.secretFile(at, source, mode, value)
}

// localFile returns the entry of files for a regular file. If the file looks private or has a private mode, it
// becomes a secret, because every user of a node can read a bundle.
func (s *service) localFile(at entry, source string, info fs.FileInfo, mode string) object {
	private := localdir.IsPrivate(info) && (mode == "" || !s.known.Legacy)
	if mode == "" && private && s.config.User == "" {
		s.Notes = append(s.Notes, fmt.Sprintf("%s keeps its mode %04o, so only the user as whom %s starts can read it",
			source, info.Mode().Perm(), s.Name))
	}
	mode = cmp.Or(mode, fmt.Sprintf("%04o", info.Mode().Perm()))
	if _, err := bundle.OpenAs(s.local(source), "file"); err != nil || private {
		if value, unfit := localdir.ReadSecret(s.local(source)); unfit == nil {
			return s.privateFile(at, source, mode, value)
		} else if err != nil {
			s.refuse(at, "%s", err)
		}
	}
	return object{{"from", source}, {"mode", mode}}
}

// mountEachFile mounts a directory as separate files, so that they keep their modes and keys become secrets.
// It returns false if a bundle will do, or if the directory needs one. refused says that it cannot be a bundle.
func (s *service) mountEachFile(at entry, source, target string, refused bool) bool {
	root, err := os.OpenRoot(s.local(source)) // a link must not reach other files of this machine
	if err != nil {
		return false
	}
	defer root.Close()
	files, size, private := map[string]fs.FileInfo{}, int64(0), refused
	err = fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := root.Stat(name)
		if err != nil {
			return err
		}
		files[name], size, private = info, size+info.Size(), private || localdir.IsPrivate(info) && !s.known.Legacy
		if !info.Mode().IsRegular() || name == bundle.IgnoreFile || d.Name() == bundle.ClusterMarker ||
			len(s.files)+len(files) > sup.MaxFiles || size > maxFilesBytes {
			return errors.ErrUnsupported
		}
		return nil
	})
	if err != nil || !private || len(files) == 0 {
		return false
	}
	dir := s.mountName(slug(target), target)
	for _, name := range sortedKeys(files) {
		s.files.put(dir+"/"+name, s.localFile(at, path.Join(source, name), files[name], ""))
	}
	return true
}

// upload mounts a local file or directory read-only. mode applies to a file, and defaults to its own.
func (s *service) upload(at entry, source, target, mode string) {
	local := s.local(source)
	info, err := os.Stat(local)
	if errors.Is(err, fs.ErrNotExist) {
		s.mountMissing(at, local, target, mode == "" && !localdir.LooksLikeFile(local))
		return
	} else if err != nil {
		s.refuse(at, "%s", err)
		return
	}
	if mode == "" && s.known.Legacy {
		mode = "0444"
		if info.Mode()&0o100 != 0 {
			mode = "0555"
		}
	}
	if info.Mode().IsRegular() && info.Size() <= maxFilesBytes {
		s.mountFile(target, s.localFile(at, source, info, mode))
		return
	}
	packed, err := bundle.OpenAs(local, slug(target))
	switch {
	case errors.Is(err, bundle.ErrEmpty):
		if packed, err = bundle.OpenMount(local, emptyLayout); err == nil {
			s.mountEmpty(s.addSource(packed), target)
		}
	case info.IsDir() && s.mountEachFile(at, source, target, err != nil):
		return
	case err != nil:
	case info.IsDir():
		// validate has always accepted directories that are too large only together. apply refuses them.
		fits := s.mountPacked(packed, source, target)
		if !fits && (packed.Size > sup.MaxFileBytes || s.inactive) {
			err = tooLarge(packed)
		}
	case s.canBundle() && !archiveName.MatchString(source): // an archive would be unpacked
		s.fileTargets = append(s.fileTargets, path.Clean(target))
		s.mountBundle(source, path.Base(source), target)
	case packed.Size > sup.MaxFileBytes:
		err = tooLarge(packed)
	default:
		s.mountFile(target, s.localFile(at, source, info, mode))
	}
	if err != nil {
		s.refuse(at, "%s", err)
	}
}

// canBundle reports whether a mount can be the child's bundle. With an entrypoint, a bundle would replace the
// image's working directory, unless it serves only as a mount.
func (s *service) canBundle() bool {
	return !s.hasBundle && (s.mountsOnly || s.config.Entrypoint == nil || s.config.WorkingDir != "")
}

func (s *service) mountBundle(from, name, target string) {
	s.hasBundle = true
	s.child.put("bundle", from)
	s.mount(path.Join("${BUNDLE_DIR}", name), target, true)
}

func tooLarge(packed *bundle.Source) error {
	return fmt.Errorf("%s is too large; a service can mount one large directory or file that is not an archive; "+
		"put the files in the image or in a volume", packed.Path)
}

// mountPacked mounts a directory, and reports whether it is within the child's limits. from is its path or digest.
func (s *service) mountPacked(packed *bundle.Source, from, target string) bool {
	total := bundle.Summary{Size: s.uploaded.Size + packed.Size, Entries: s.uploaded.Entries + packed.Entries}
	fits := total.Size <= sup.MaxFileBytes && total.Entries < bundle.MaxFileEntries
	large := packed.Size > maxFilesBytes || packed.Entries > maxFilesEntries
	if (large || !fits) && s.canBundle() {
		s.mountBundle(from, "", target)
		return true
	}
	name := slug(target)
	if only, err := os.Lstat(path.Join(packed.Path, name)); err == nil && only.Mode().IsRegular() && packed.Entries == 1 {
		name += "_" // or the node would take the directory for that file
	}
	s.uploaded = total
	s.files.put(s.mountName(name, target), object{{"from", from}})
	return fits
}

// mountMissing refuses a mount unless the user accepts it, because a checkout that lacks a directory would empty it.
func (s *service) mountMissing(at entry, local, target string, isDir bool) {
	switch advice := vars.SampleAdvice(local); {
	case advice != "" || !isDir:
		s.refuse(at, "%s", cmp.Or(advice, local+" does not exist; create it, or use a named volume for data"))
	case !s.accepts(cause.MissingWord):
		s.refuse(at, "%s does not exist; create it, use a named volume for data, or add %s to x-supnode.accept to mount it empty",
			local, cause.MissingWord)
	default:
		s.advise(at, "%s does not exist, so %s is empty", local, target)
		packed, _ := bundle.OpenPoints(local, emptyLayout) // it reads nothing
		s.mountEmpty(s.addSource(packed), target)
	}
}

// addSource returns the digest of a bundle that no path describes, and has it uploaded.
func (c *converter) addSource(packed *bundle.Source) string {
	if !slices.ContainsFunc(c.Bundles, func(other *bundle.Source) bool { return other.Digest == packed.Digest }) {
		c.Bundles = append(c.Bundles, packed)
	}
	return string(packed.Digest)
}

var archiveName = regexp.MustCompile(`(?i)\.(zip|tar|tgz|tzst|txz|tbz2?|7z|rar|tar\.\w+)$`)
