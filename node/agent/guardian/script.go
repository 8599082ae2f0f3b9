//go:build linux

package guardian

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// maxFirstLine is what the kernel reads of a script.
const maxFirstLine = 256

// checkScript explains why a script's interpreter would not be found. Unreadable scripts are left
// to the kernel.
func checkScript(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	head := make([]byte, maxFirstLine)
	n, _ := f.Read(head)
	line, _, _ := bytes.Cut(head[:n], []byte("\n"))
	text, is := strings.CutPrefix(string(line), "#!")
	words := strings.Fields(text)
	switch {
	case strings.HasPrefix(string(line), "\ufeff#!"):
		return fmt.Errorf("%s begins with a byte-order mark, which hides its #! line: save it as UTF-8 without one", file)
	case !is || len(words) == 0:
		return nil
	case strings.HasSuffix(text, "\r"):
		return fmt.Errorf(`%s has Windows line endings, which break its #! line; convert it: sed -i 's/\r$//' %s`, file, file)
	}
	if _, err := os.Stat(words[0]); filepath.IsAbs(words[0]) && errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s is a script for %s, which does not exist on this node; install it, or fix the #! line", file, words[0])
	}
	return nil
}
