// Package exposure asks the user before an apply first opens a route that only a proxy's labels describe. The proxy's
// own files can hold a password, and nginx-proxy has no other place for one.
package exposure

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/supnode/supnode/cli/internal/compose/proxylabels"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

// Confirm returns an error unless the project already serves the services openly, or the user confirms their routes at
// a terminal. A dry run only prints what the apply will ask.
func Confirm(ctx context.Context, s *session.Session, project supervisor.Name, routes proxylabels.Flags, dryRun bool) error {
	if len(routes) == 0 {
		return nil
	}
	export, err := session.Fetch(ctx, s, session.InspectManifest(project))
	if err != nil && !session.FailedWith(err, supervisor.CodeSupervisorNotFound, supervisor.CodeNotRetained) {
		return err
	}
	routes = maps.Clone(routes)
	for _, child := range export.Manifest.Children {
		if child.Route != nil && !child.Route.IsProtected() {
			delete(routes, string(child.ID))
		}
	}
	if len(routes) == 0 {
		return nil
	}
	var sites, flags []string
	for _, service := range slices.Sorted(maps.Keys(routes)) {
		sites = append(sites, service+" at "+routes[service].Hosts[0])
		flags = append(flags, routes[service].Args(service)...) // valid IDs and hosts need no quotes
	}
	notice := eventline.Printable(fmt.Sprintf("%s would serve %s to everyone; a password or allowlist in the proxy's own files "+
		"does not apply", project, strings.Join(sites, ", ")))
	remedy := eventline.Printable(fmt.Sprintf("to confirm that, pass %s, or protect a service with x-supnode: {route: {password: SECRET}}",
		strings.Join(flags, " ")))
	if dryRun {
		fmt.Fprintf(s.Err, "note: %s; %s\n", notice, remedy)
		return nil
	}
	if in, ok := s.In.(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		fmt.Fprintf(s.Err, "%s. Type yes to continue: ", notice)
		if line, _ := bufio.NewReader(in).ReadString('\n'); strings.TrimSpace(line) == "yes" {
			return nil
		}
	}
	return fmt.Errorf("%s; %s; nothing was changed", notice, remedy)
}
