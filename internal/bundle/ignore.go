package bundle

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
	"github.com/supnode/supnode/internal/textutil/textfile"
)

// IgnoreFile lists the paths that are left out of a directory's bundle, in .dockerignore syntax.
const IgnoreFile = ".supnodeignore"

// Docker reads these forms as parts of a name, so that the line silently matches nothing.
var (
	windowsSeparator = regexp.MustCompile(`\\([\pL\pN._]|$)`)
	trailingComment  = regexp.MustCompile(`\s#(\s|$)`)
)

// ignoreRules holds the patterns of an IgnoreFile.
type ignoreRules struct {
	*patternmatcher.PatternMatcher
	exceptions []string // without their !
}

// readIgnoreFile reads the IgnoreFile of dir, which may be missing.
func readIgnoreFile(dir string) (ignoreRules, error) {
	text, err := os.ReadFile(filepath.Join(dir, IgnoreFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return ignoreRules{}, err
	}
	rules, err := parseIgnoreFile(text)
	if err != nil {
		err = fmt.Errorf("%s: %w", IgnoreFile, err)
	}
	return rules, err
}

func parseIgnoreFile(text []byte) (r ignoreRules, err error) {
	text, err = textfile.Decode(text) // a pattern may match names in a legacy encoding
	if err != nil {
		return r, err
	}
	patterns, err := ignorefile.ReadAll(bytes.NewReader(text))
	if err != nil {
		return r, err
	}
	for _, p := range patterns {
		switch _, err := patternmatcher.New([]string{p}); {
		case strings.HasPrefix(p, "#"): // an indented comment
		case windowsSeparator.MatchString(p):
			return r, fmt.Errorf("the line %#q has a backslash; separate directories with /", p)
		case trailingComment.MatchString(p):
			return r, fmt.Errorf("the line %#q ends in a comment; put the comment on its own line", p)
		case err != nil:
			return r, fmt.Errorf("the line %#q is invalid: %w", p, err)
		case p[0] == '!':
			r.exceptions = append(r.exceptions, p[1:])
		}
	}
	r.PatternMatcher, err = patternmatcher.New(patterns)
	return r, err
}

// includesByName reports whether an exception names an entry. An exception such as !src or !src/*
// says nothing about the private files in that directory.
func (r ignoreRules) includesByName(name string) bool {
	return slices.ContainsFunc(r.exceptions, func(exception string) bool {
		last := path.Base(exception)
		if named, _ := path.Match(last, path.Base(name)); !named || strings.Trim(last, "*") == "" {
			return false
		}
		matches, _ := patternmatcher.MatchesOrParentMatches(name, []string{exception})
		return matches
	})
}

// includesBelow reports whether an exception could match an entry of an ignored directory. An
// unreadable directory is searched, and so fails the upload, only if an exception spells out its path.
func (r ignoreRules) includesBelow(root, dir string) bool {
	return slices.ContainsFunc(r.exceptions, func(exception string) bool {
		if strings.HasPrefix(exception, dir+"/") {
			return true
		}
		want := strings.Split(exception, "/")
		for i, element := range strings.Split(dir, "/") {
			if i < len(want) && strings.Contains(want[i], "**") {
				break
			} else if i >= len(want)-1 { // the exception has been applied to the directory itself
				return false
			} else if matches, _ := path.Match(want[i], element); !matches {
				return false
			}
		}
		return withFile(filepath.Join(root, dir)+"/.", func(*os.File) error { return nil }) == nil
	})
}
