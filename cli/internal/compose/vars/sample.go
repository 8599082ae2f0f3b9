package vars

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/supnode/supnode/cli/internal/shell"
)

// sampleWord matches what the name of a sample adds to that of its file, as in .env.example and sample.env.
var sampleWord = regexp.MustCompile(`(?i)[._-]?(example|sample|template|tmpl|dist|defaults?)`)

// SampleAdvice says how to create a missing file from a sample in its directory. It returns "" if the file exists
// or has no sample. A sample is never read in place of the file, because its passwords are public.
func SampleAdvice(file string) string {
	if _, err := os.Lstat(file); err == nil {
		return ""
	}
	dir, want := filepath.Dir(file), strings.Trim(filepath.Base(file), "._-")
	entries, _ := os.ReadDir(dir) // the caller reports that the file is missing
	for _, e := range entries {
		rest := sampleWord.ReplaceAllString(e.Name(), "")
		if rest != e.Name() && !e.IsDir() && strings.Trim(rest, "._-") == want {
			return fmt.Sprintf("%s does not exist; create it with `cp %s %s`, and replace the sample's passwords and settings",
				file, shell.Quote(filepath.Join(dir, e.Name())), shell.Quote(file))
		}
	}
	return ""
}
