//go:build linux

package guardian

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// resolve finds the program's file: absolute, without symbolic links, and allowed.
func (p Program) resolve(allow Allow, env []string) (string, error) {
	found := p.Command
	if !filepath.IsAbs(found) {
		var err error
		if found, err = lookUp(found, env); err != nil {
			return "", err
		}
	}
	file, err := filepath.EvalSymlinks(found)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return "", fmt.Errorf("command %q does not exist on this node; %s",
			p.Command, cmp.Or(argumentsHint(p.Command), "install it, or pin the child to a node that has it"))
	case err != nil:
		return "", fmt.Errorf("command %q cannot be found: %w", p.Command, err)
	}
	if !allow.Permits(file) && !allow.withLinksResolved().Permits(file) {
		resolvedNote := ""
		if file != p.Command {
			resolvedNote = fmt.Sprintf(", which is %s,", file)
		}
		return "", fmt.Errorf("command %q%s is not allowed on this node; add %s or a glob that matches it to exec.allow (now: %s)",
			p.Command, resolvedNote, file, allow)
	}
	info, err := os.Stat(file)
	switch {
	case err != nil:
		return "", fmt.Errorf("command %q: %w", p.Command, err)
	case info.IsDir():
		return "", fmt.Errorf("command %q is a directory; give the path of a program", p.Command)
	case info.Mode()&0o111 == 0:
		return "", fmt.Errorf("command %q is not executable; chmod +x %s", p.Command, file)
	}
	if err := p.checkDir(); err != nil || !info.Mode().IsRegular() {
		return file, err
	}
	return file, checkScript(file, env)
}

// argumentsHint returns a hint if command appears to include its arguments.
func argumentsHint(command string) string {
	words := strings.Fields(command)
	if len(words) < 2 {
		return ""
	}
	return fmt.Sprintf("arguments belong in args: {command: %s, args: [%s]}", words[0], strings.Join(words[1:], ", "))
}

func (p Program) checkDir() error {
	if p.Dir == "" {
		return nil
	}
	info, err := os.Stat(p.Dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("dir %q does not exist on this node; create it or change dir", p.Dir)
	case err != nil:
		return fmt.Errorf("dir %q cannot be entered: %w", p.Dir, err)
	case !info.IsDir():
		return fmt.Errorf("dir %q is not a directory", p.Dir)
	}
	return nil
}

// searchPath returns the PATH of an environment, or "".
func searchPath(env []string) string {
	for _, entry := range env {
		if value, ok := strings.CutPrefix(entry, "PATH="); ok {
			return value
		}
	}
	return ""
}

// lookUp finds a name in the PATH of an environment. Elements that are not absolute don't count.
func lookUp(name string, env []string) (string, error) {
	list := searchPath(env)
	for _, dir := range filepath.SplitList(list) {
		if !filepath.IsAbs(dir) {
			continue
		}
		file := filepath.Join(dir, name)
		if info, err := os.Stat(file); err == nil && !info.IsDir() && info.Mode()&0o111 != 0 {
			return file, nil
		}
	}
	return "", fmt.Errorf("command %q is not in PATH (%s) on this node; %s",
		name, list, cmp.Or(argumentsHint(name), "give its absolute path"))
}

// maxFirstLine is what the kernel reads of a script.
const maxFirstLine = 256

// checkScript explains why a script's interpreter would not be found. Unreadable scripts are left
// to the kernel.
func checkScript(file string, env []string) error {
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	head := make([]byte, maxFirstLine)
	n, err := f.Read(head)
	if err != nil && err != io.EOF {
		return nil
	}
	line, _, _ := bytes.Cut(head[:n], []byte("\n"))
	text, hasShebang := strings.CutPrefix(string(line), "#!")
	words := strings.Fields(text)
	switch {
	case strings.HasPrefix(string(line), "\ufeff#!"):
		return fmt.Errorf("%s begins with a byte-order mark, which hides its #! line: save it as UTF-8 without one", file)
	case !hasShebang && !bytes.Contains(head[:n], []byte{0}) && slices.Contains([]string{"", ".sh"}, filepath.Ext(file)):
		// The kernel may have a binfmt_misc handler for a binary format or another extension.
		return fmt.Errorf("%s is not a binary and has no #! line; begin it with one, such as #!/bin/sh", file)
	case !hasShebang || len(words) == 0:
		return nil
	case strings.HasSuffix(text, "\r"):
		return fmt.Errorf(`%s has Windows line endings, which break its #! line; convert it: sed -i 's/\r$//' %s`, file, file)
	}
	if _, err := os.Stat(words[0]); filepath.IsAbs(words[0]) && errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s is a script for %s, which does not exist on this node; install it, or fix the #! line", file, words[0])
	}
	if len(words) == 2 && filepath.Base(words[0]) == "env" && envCannotFind(words[1], env) {
		return fmt.Errorf("%s is a script for %s, which is not in PATH (%s) on this node; install it, or set env.PATH",
			file, words[1], searchPath(env))
	}
	return nil
}

// envCannotFind reports whether env(1) is certain not to find the program that its argument names. Unlike
// lookUp, env searches relative directories and has a default for PATH, so nothing is certain in those
// cases.
func envCannotFind(arg string, env []string) bool {
	relative := slices.ContainsFunc(strings.Split(searchPath(env), ":"), func(dir string) bool { return !filepath.IsAbs(dir) })
	if relative || strings.HasPrefix(arg, "-") || strings.ContainsAny(arg, "/=") {
		return false
	}
	_, err := lookUp(arg, env)
	return err != nil
}
