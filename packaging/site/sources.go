package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/packaging/generated"
)

const indexPage = "docs/README.md"

var (
	pageLink = regexp.MustCompile(`\[([^\]]+)\]\(([\w./-]+\.md)\)`)
	// listsReferences matches the entry of the menu below which the generated pages appear.
	listsReferences = regexp.MustCompile(`(?m)^- .*\(reference/cli\.md\)\n`)
	// codeOrLink also matches code, so that nothing in it is taken for a link.
	codeOrLink = regexp.MustCompile("(?s)```.*?```|`[^`]*`|!?\\[((?:`[^`]*`|[^\\[\\]`])+)\\]\\(([\\w./-]+)(#[\\w-]+)?\\)")
)

// writeSources writes the input of mdBook into dir: the table of contents, the pages, and the other files of docs.
func writeSources(repository fs.FS, dir string) error {
	index, err := fs.ReadFile(repository, indexPage)
	if err != nil {
		return err
	}
	summary, pages := summarize(string(index))
	files := map[string]string{}
	if row := listsReferences.FindString(summary); row != "" {
		references, err := generated.Pages()
		if err != nil {
			return err
		}
		rows := row
		for _, page := range references {
			files[page.Path] = page.Text
			rows += fmt.Sprintf("  - [%s](%s)\n", page.Title, page.Path)
		}
		summary = strings.Replace(summary, row, rows, 1)
	}
	files["SUMMARY.md"] = summary
	for _, page := range pages {
		text, err := fs.ReadFile(repository, page)
		if err != nil {
			return err
		}
		files[sitePath(page)], err = relink(repository, pages, page, string(text))
		if err != nil {
			return err
		}
	}
	err = fs.WalkDir(repository, "docs", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || path.Ext(name) == ".md" {
			return err
		}
		data, err := fs.ReadFile(repository, name)
		files[sitePath(name)] = string(data)
		return err
	})
	if err != nil {
		return err
	}
	for name, text := range files {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
			return err
		}
	}
	return nil
}

// summarize turns the sections of the index into mdBook's table of contents, and lists the pages.
func summarize(index string) (summary string, pages []string) {
	summary = fmt.Sprintf("[The supnode manual](%s)\n", sitePath(indexPage))
	pages = []string{indexPage}
	for _, section := range strings.Split(index, "\n## ")[1:] {
		title, _, _ := strings.Cut(section, "\n")
		summary += "\n# " + title + "\n\n"
		for row := range strings.Lines(section) {
			indent := "" // further pages in a row belong to the first
			for _, link := range pageLink.FindAllStringSubmatch(row, -1) {
				page := path.Join("docs", link[2])
				pages = append(pages, page)
				summary += fmt.Sprintf("%s- [%s](%s)\n", indent, link[1], sitePath(page))
				indent = "  "
			}
		}
	}
	return summary, pages
}

// sitePath returns the place in the site of a file of the repository.
func sitePath(name string) string {
	if path.Base(name) == "README.md" {
		name = path.Join(path.Dir(name), "index.md")
	}
	if inDocs, ok := strings.CutPrefix(name, "docs/"); ok {
		return inDocs
	}
	return path.Join("repository", name)
}

// relink adapts the links of a page to the site. The site has no source code, so a link to that becomes
// a mention of its path.
func relink(repository fs.FS, pages []string, page, text string) (string, error) {
	var broken []error
	text = codeOrLink.ReplaceAllStringFunc(text, func(match string) string {
		parts := codeOrLink.FindStringSubmatch(match)
		label, written, anchor := parts[1], parts[2], parts[3]
		if written == "" {
			return match
		}
		target := path.Join(path.Dir(page), written)
		if _, err := fs.Stat(repository, target); err != nil {
			broken = append(broken, fmt.Errorf("%s: broken link to %s", page, written))
		}
		if !slices.Contains(pages, target) && !strings.HasPrefix(target, "docs/") {
			if strings.Trim(label, "`") == target {
				return "`" + target + "`"
			}
			return fmt.Sprintf("%s (`%s` in the repository)", label, target)
		}
		toTop := strings.Repeat("../", strings.Count(sitePath(page), "/"))
		return strings.TrimSuffix(match, written+anchor+")") + toTop + sitePath(target) + anchor + ")"
	})
	return text, errors.Join(broken...)
}
