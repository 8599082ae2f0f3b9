package yamlfile

import (
	"cmp"
	"path"
	"regexp"
	"strings"
)

const noBreak = "\u00a0"

const missingSpace = "add a space after the colon, as in name: web"

// joined matches a key and value with no space after the colon.
var joined = regexp.MustCompile(`^[\s-]*[a-z_]+:[^\s/:]`)

// A cause is a likely reason for a syntax error in a line.
type cause struct {
	line *regexp.Regexp
	hint string
}

// invisible causes are also looked for in the adjacent lines.
var invisible = []cause{
	{regexp.MustCompile(`^[ \x{a0}]*\t`), "indent with spaces, not tabs"},
	{regexp.MustCompile(noBreak), "replace the no-break space with an ordinary space"},
	{regexp.MustCompile(`^(<<<<<<<|=======|>>>>>>>)`), "the file has an unresolved merge conflict"},
}

var causes = []cause{
	{
		regexp.MustCompile(`\b(cron|schedule):\s+[*@]([^\w]|$|hourly|daily|weekly|monthly|yearly|every)`),
		`put the expression in quotes, as in cron: "*/5 * * * *"`,
	},
	{regexp.MustCompile("^\\s*```"), "remove the Markdown code fences"},
	{regexp.MustCompile(`\{\{|\{%|\$\{`), "templates are not expanded, and text with braces needs quotes"},
	{joined, missingSpace},
	{regexp.MustCompile(`"[^"]*\\[^"\\/bfnrt][^"]*"`), "use single quotes or double each backslash"},
	{regexp.MustCompile(`[\s\[,][@%` + "`" + `]`), "text that begins with this character needs quotes"},
	{regexp.MustCompile(`([:,-]\s|[\[,])\s*[*&]([^\w]|$)`), "text that begins with * or & needs quotes"},
}

// hint returns the first cause that matches a line, as a suffix for an error message.
func (f *File) hint(line int, causes []cause) string {
	text := lineAt(f.src, line)
	for _, c := range causes {
		if c.line.MatchString(text[:min(len(text), 4096)]) {
			return "; " + c.hint
		}
	}
	return ""
}

// explain returns the likely cause of a syntax error, as a suffix for its message.
func (f *File) explain(line int, message string) string {
	hint := cmp.Or(f.hint(line, invisible), f.hint(line+1, invisible), f.hint(line-1, invisible), f.hint(line, causes))
	// The YAML library tells its errors apart only by their text.
	if hint == "" && (strings.Contains(message, "not allowed in this context") || strings.Contains(message, "expected key")) {
		return cmp.Or(f.hint(line-1, []cause{{joined, missingSpace}}),
			`; check the indentation, and quote text that contains ": " or quotes`)
	}
	return hint
}

// hasStrayNoBreak reports whether a plain scalar has a no-break space where a space would end it.
func hasStrayNoBreak(text string) bool {
	return strings.HasPrefix(text, noBreak) || strings.HasSuffix(text, noBreak) ||
		strings.Contains(text, ":"+noBreak) || strings.Contains(text, noBreak+"#")
}

var (
	tomlLine    = regexp.MustCompile(`(?m)^\s*[A-Za-z0-9_.-]+\s*=\s*\S`)
	sectionLine = regexp.MustCompile(`(?m)^\s*\[\[?[^\]\n]+\]\]?\s*$`)
	blockLine   = regexp.MustCompile(`(?m)^\s*[a-z_]+( "[^"]*")* \{\s*$`)
)

// others recognizes other tools' files by a top-level key.
var others = []struct{ key, what string }{
	{"services", "a Docker compose file"},
	{"apps", "a pm2 ecosystem file"},
	{"apiVersion", "a Kubernetes manifest"},
	{"job", "a Nomad job"},
	{"Job", "a Nomad job"},
	{"programs", "another tool's program list"},
	{"processes", "another tool's process list"},
}

// Kind describes a file of another format or tool, such as "an HCL file". It is empty otherwise.
func (f *File) Kind() string {
	src, root := f.src, f.root
	switch {
	case strings.HasPrefix(path.Base(f.name), "Procfile"):
		return "a Procfile"
	case root == nil || root.kind == scalar:
		switch {
		case strings.Contains(src, "module.exports"):
			return "a pm2 JavaScript file"
		case blockLine.MatchString(src):
			return "an HCL file"
		case sectionLine.MatchString(src) && tomlLine.MatchString(src):
			return "an INI or TOML file"
		case tomlLine.MatchString(src):
			return "a TOML or environment file"
		case strings.TrimSpace(src) == "":
			return "empty"
		case root != nil:
			return "text"
		}
	case root.kind == sequence:
		return "a list"
	case root.kind == mapping && root.field("name") == nil && root.field("node") == nil:
		for _, o := range others {
			if root.field(o.key) != nil {
				return o.what
			}
		}
	}
	return ""
}
