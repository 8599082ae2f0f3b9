package main

import (
	"errors"
	"fmt"
	"html"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"strings"
)

// reference matches a tag that leads to a file or loads one. mdBook escapes the tags in code.
var reference = regexp.MustCompile(`<(\w+)\b[^<>]*\s(?:href|src|srcset)="([^"]*)"`)

// checkLinks checks the references of every page that mdBook has written.
func checkLinks(site fs.FS) error {
	var broken []error
	err := fs.WalkDir(site, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(page) != ".html" || page == "404.html" { // its links begin at the server's root
			return err
		}
		text, err := fs.ReadFile(site, page)
		for _, m := range reference.FindAllStringSubmatch(string(text), -1) {
			if err := checkReference(site, page, m[1], html.UnescapeString(m[2])); err != nil {
				broken = append(broken, fmt.Errorf("%s: %s: %w", page, m[2], err))
			}
		}
		return err
	})
	return errors.Join(err, errors.Join(broken...))
}

func checkReference(site fs.FS, page, tag, address string) error {
	u, err := url.Parse(address)
	if err != nil {
		return err
	}
	if u.Host != "" {
		if tag != "a" {
			return errors.New("the page would load this from another host")
		}
		return nil
	}
	target := page
	if u.Path != "" {
		target = path.Join(path.Dir(page), u.Path)
	}
	text, err := fs.ReadFile(site, target)
	if err != nil {
		return errors.New("broken link: the site has no such file")
	}
	if u.Fragment != "" && !strings.Contains(string(text), ` id="`+u.Fragment+`"`) {
		return errors.New("broken link: the page has no such heading")
	}
	return nil
}
