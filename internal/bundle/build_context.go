package bundle

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
)

// backupEnv is the manual's name for the file with the password and the keys of the backups.
const backupEnv = "backup.env"

// CheckBuildContext returns an error if the build of an image could copy a key or token of a cluster's directory,
// or the credentials of its backups. Of ignoreFiles, the builder reads the first that exists. The error recommends the last if none does.
func CheckBuildContext(dir string, ignoreFiles ...string) error {
	var text []byte
	var ignoreFile string
	for _, ignoreFile = range ignoreFiles {
		var err error
		if text, err = os.ReadFile(ignoreFile); err == nil {
			break
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	patterns, err := ignorefile.ReadAll(bytes.NewReader(text))
	if err != nil {
		return fmt.Errorf("%s: %w", ignoreFile, err)
	}
	rules, err := patternmatcher.New(patterns)
	if err != nil {
		return fmt.Errorf("%s: %w", ignoreFile, err)
	}
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		isKey := err == nil && (strings.HasSuffix(name, "-key.pem") || strings.HasSuffix(name, ".token") || e.Name() == "secrets.key")
		opensBackups := err == nil && e.Name() == backupEnv && !e.IsDir()
		if err != nil || !isKey && !opensBackups && !e.IsDir() || name == "." {
			return nil // the builder reports what it cannot read
		}
		ignored, _ := rules.MatchesOrParentMatches(name) // the builder reports a bad pattern too
		if ignored && e.IsDir() && !rules.Exclusions() {
			return fs.SkipDir
		}
		if opensBackups && !ignored {
			return fmt.Errorf("the image could contain %s, which opens the cluster's backups; add the line %#q to %s",
				name, name, ignoreFile)
		}
		for at := name; isKey && !ignored && at != "."; {
			if at = filepath.Dir(at); !holdsCluster(filepath.Join(dir, at)) {
				continue
			} else if at == "." {
				at = name
			}
			return fmt.Errorf("the image could contain the cluster's %s; add the line %#q to %s", name, filepath.ToSlash(at), ignoreFile)
		}
		return nil
	})
}
