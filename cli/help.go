package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// helpGroups arranges the top-level commands by task. Others appear under "Additional Commands".
var helpGroups = []struct{ title, commands string }{
	{"Run and change workloads:", "run apply restart stop scale wait forward"},
	{"Inspect workloads:", "status ps top logs events"},
	{"Manage resources:", "sup children schedules names bundles images secrets"},
	{"Set up nodes:", "dev init context start config tls token sweep"},
	{"Operate the cluster:", "cluster nodes servers snapshot raft"},
}

// examples are added to the help of the commands that define none themselves, by command path.
var examples = map[string][]string{
	"":                   {"run web -- python3 -m http.server 8000", "apply shop.yaml", "ps", "logs -f web"},
	"ps":                 {"ps", "ps shop", "ps --node n2 --status running"},
	"logs":               {"logs -f shop/db", "logs web --tail 20", "logs shop/db --since 1h"},
	"stop":               {"stop shop/db", "stop shop"},
	"restart":            {"restart shop/db", "restart shop"},
	"events":             {"events --since 1h", "events -f -o json"},
	"schema":             {"schema > manifest.schema.json"},
	"dev":                {"dev", "dev shop.yaml", "dev --nodes 5 --chaos"},
	"start":              {"start --config /etc/supnode/supnode.yaml"},
	"children signal":    {"children signal shop/nginx HUP"},
	"children terminate": {"children rm pool/w1"},
	"nodes drain":        {"nodes drain n2", "nodes undrain n2"},
	"snapshot save":      {"snapshot save backup.snap"},
}

func organizeHelp(root *cobra.Command) {
	for _, g := range helpGroups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for name := range strings.FieldsSeq(g.commands) {
			if cmd := subcommand(root, name); cmd != nil {
				cmd.GroupID = g.title
			}
		}
	}
	prefix := "  " + root.Name() + " "
	for path, lines := range examples {
		if cmd := subcommand(root, path); cmd != nil && cmd.Example == "" {
			cmd.Example = prefix + strings.Join(lines, "\n"+prefix)
		}
	}
}
