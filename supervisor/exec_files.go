package supervisor

import (
	"encoding/json"
	"io/fs"
	"path"
	"strconv"
	"strings"
)

// Limits on the files of a command.
const (
	MaxFiles       = 64       // entries of ExecArgs.Files
	maxFileContent = 16 << 10 // total bytes of their Content
	MaxFileBytes   = 1 << 20  // total bytes that an incarnation receives
	maxFileName    = 255
)

// FilesDir is replaced by the directory of a command's files.
const FilesDir = "${FILES_DIR}"

// File is a file or directory that the node writes for each incarnation of a command. Exactly one
// of From, Content and Secret is set.
type File struct {
	From    Digest  `json:"from,omitempty" doc:"A sha256:… digest or, with the supnode command, the path of a file or directory. A bundle becomes a directory, unless its only entry is a file with the same base name." want:"a path or a sha256:… digest"`
	Content *string `json:"content,omitempty" doc:"Text of the file."`
	Secret  string  `json:"secret,omitempty" doc:"Name of the secret whose value is the file."`
	Expand  bool    `json:"expand,omitempty" doc:"Replace ${NAME} by the command's environment variable. $${ stands for ${. A file that names one of the child's secrets in that way must set this field, even if to false."`
	Mode    string  `json:"mode,omitempty" doc:"Permissions as an octal string. Default: \"0600\", or \"0700\" for the executable files of a directory."`
}

// Perm returns the permissions that Mode sets, if any.
func (f File) Perm() (perm fs.FileMode, ok bool) {
	n, err := strconv.ParseUint(strings.TrimPrefix(f.Mode, "0o"), 8, 9)
	return fs.FileMode(n), err == nil
}

// roots says which directories a command's paths may be relative to.
type roots struct {
	bundle, files bool
	volumes       bool
	image         bool // programs may be relative to the working directory
}

// resolve reports whether the node can make a path absolute.
func (r roots) resolve(name string) bool {
	return path.IsAbs(name) || r.bundle || r.files && strings.HasPrefix(name, FilesDir) ||
		r.volumes && strings.HasPrefix(name, "${VOLUME:")
}

// files decodes and validates the field files.
func (o *object) files() map[string]File {
	var entries map[string]json.RawMessage
	if o.decode("files", "an object such as {app.conf: {from: ./app.conf}}", &entries); len(entries) > MaxFiles {
		o.wrong("files", "too many files: %d (the limit is %d); give a directory in from", len(entries), MaxFiles)
		return nil
	}
	files, content := make(map[string]File, len(entries)), 0
	for _, name := range sortedKeys(entries) {
		if !fs.ValidPath(name) || name == "." || len(name) > maxFileName || strings.Contains(name, "\x00") {
			o.wrong("files",
				"%.100q is not a relative path of at most %d bytes without . or ..; files are created in %s",
				name, maxFileName, FilesDir)
			continue
		}
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			if entries[dir] != nil {
				o.wrong("files."+name, "is inside %q, which is also listed", dir)
			}
		}
		in, ok := o.v.object(o.at+".files."+name, entries[name], "a file must be an object with from, content or secret")
		if !ok {
			continue
		}
		f := in.file()
		if files[name] = f; f.Content != nil {
			content += len(*f.Content)
		}
	}
	if content > maxFileContent {
		o.wrong("files", "the contents add up to %d bytes (the limit is %d); use from for larger files", content, maxFileContent)
	}
	return files
}

func (o *object) file() (f File) {
	o.fill("a file", &f)
	if !o.exactlyOne("from", "content", "secret") || len(o.bad) > 0 {
		return f
	}
	if o.given("from") && !f.From.Valid() {
		o.wrong("from",
			"%.100q is not a digest; only the supnode command resolves paths, so run `supnode bundles put` and use the sha256:… that it prints",
			string(f.From))
	}
	if why := WrongSecretName(f.Secret); o.given("secret") && why != "" {
		o.wrong("secret", "%s", why)
	}
	if _, ok := f.Perm(); o.given("mode") && !ok {
		o.wrong("mode", `%q is not a valid mode; use octal digits up to "0777", such as "0644"`, f.Mode)
	}
	return f
}
