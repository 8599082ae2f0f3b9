package override

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/shell"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/internal/secret"
)

// maxRounds bounds the conversions of one proposal.
const maxRounds = 8

// proposal is an override file in the making.
type proposal struct {
	project   *compose.Project // with the file so far
	known     compose.Known
	refused   RefusedPaths
	root      node
	volumes   map[string]string // the new volumes, by the paths that they replace
	remounted []cause.Service   // those that have got a new volume
}

// Propose returns an override file that begins with instructions, or "" if it would change nothing.
func Propose(ctx context.Context, o compose.Options, known compose.Known, refused RefusedPaths) string {
	known.OmitInactive = true
	p := &proposal{known: known, refused: refused, volumes: map[string]string{}}
	given, name, text := slices.Clip(o.Files), unusedFile(filepath.Dir(o.Files[0].Name)), ""
	for range maxRounds {
		if text != "" {
			o.Files = append(given, compose.File{Name: name, Content: []byte(text)})
		}
		var err error
		p.project, err = compose.Load(ctx, o)
		if err != nil && len(p.remounted) == 0 {
			return ""
		} else if err != nil { // Compose does not merge a mount whose target is spelled differently, such as /data/
			for _, s := range p.remounted {
				p.repeatMounts(s)
			}
			p.remounted, text = nil, p.root.String()
			continue
		}
		result, err := p.project.Convert(known)
		if result == nil {
			return ""
		}
		for _, c := range result.Causes {
			p.remedy(c)
		}
		p.replaceHostPaths(result.Causes)
		if !p.root.hasContent() {
			return ""
		}
		if p.root.String() == text {
			remaining, _ := errors.AsType[yamlfile.Errors](err)
			p.introduce(o, remaining, result.Volumes)
			return p.root.String()
		}
		text = p.root.String()
	}
	return ""
}

// unusedFile returns a name that docker compose does not read by itself.
func unusedFile(dir string) string {
	name := filepath.Join(dir, "compose.supnode.yaml")
	for n := 2; ; n++ {
		if _, err := os.Lstat(name); err != nil {
			return name
		}
		name = filepath.Join(dir, fmt.Sprintf("compose.supnode-%d.yaml", n))
	}
}

// introduce says how to use the file, which is the last of o.Files, and what it leaves to the user.
func (p *proposal) introduce(o compose.Options, remaining yamlfile.Errors, expected []compose.ExpectedVolume) {
	command := []string{"supnode apply --dry-run"}
	if o.Name != "" {
		command = append(command, "-p", shell.Quote(o.Name))
	}
	for _, file := range o.EnvFiles {
		command = append(command, "--env-file", shell.Quote(file))
	}
	for _, profile := range o.Profiles {
		command = append(command, "--profile", shell.Quote(profile))
	}
	for _, word := range o.Accept {
		command = append(command, "--accept", shell.Quote(word))
	}
	for _, service := range slices.Sorted(maps.Keys(o.Routes)) {
		for _, arg := range o.Routes[service].Args(service) {
			command = append(command, shell.Quote(arg))
		}
	}
	for _, f := range o.Files {
		command = append(command, shell.Quote(f.Name))
	}
	p.root.say("Save this override file as %s. Read what each change costs, and then run:", o.Files[len(o.Files)-1].Name)
	p.root.say("  %s", strings.Join(command, " "))
	for _, e := range remaining {
		p.root.say("The file cannot correct the following, so do that first:").say("  %s", e.Message)
	}
	for _, v := range expected {
		if !slices.Contains(p.known.Volumes, v.Name) && !p.known.NewVolumes {
			p.root.say("These volumes need their data, unless the cluster has them or you pass --new-volumes:").say("  %s",
				v.Missing.Message)
		}
	}
}

// accept adds a word to x-supnode.accept below a node.
func accept(n *node, word string) *node {
	return n.at("x-supnode", "accept").item(word).set(quote(word))
}

func (p *proposal) service(s cause.Service) *node { return p.root.at(s.Section, s.Name) }

func (p *proposal) remedy(c cause.Cause) {
	switch s := p.service(c.Service); c.Kind {
	case cause.Unsupported:
		p.acceptKey(c.Service, c.Subject)
	case cause.Exposed:
		accept(s, c.Subject).say("The value of %s is stored unencrypted in the manifest.", c.Subject)
	case cause.Unset:
		n := accept(&p.root, cause.UnsetWord(c.Subject)).say("%s is empty, as under Docker, until you set it in .env.", c.Subject)
		if secret.Sensitive(c.Subject) {
			n.say("It looks like a credential, and an empty one may let anyone in.")
		}
	case cause.NetworkDriver:
		p.root.at("networks", c.Subject, "driver").set("bridge").
			say("The services have no addresses of their own on %s. Other machines reach only their ports and routes.", c.Subject)
	case cause.NetworkMode:
		s.at("network_mode").set("bridge").say("Isolation is weaker: instead of %s, %s gets its own address in the project's network. "+
			"It reaches the internet directly, even if it used a VPN, and shares no localhost or ports with another container.",
			c.Subject, c.Name)
	case cause.VolumeDriver:
		p.explainLocalVolume(p.root.at("volumes", c.Subject, "driver").set("local"), c.Subject)
	case cause.Mount:
		p.replaceMount(c)
	case cause.Replicas:
		p.runOneCopy(c.Service)
	case cause.AlwaysRestarted:
		s.at("restart").set("on-failure").say("%s is not restarted after it has succeeded.", c.Name)
		if c.Deploy != nil && c.Deploy.RestartPolicy != nil {
			s.at("deploy", "restart_policy", "condition").set("on-failure")
		}
	case cause.NeverHealthy:
		s.at("depends_on", c.Subject, "condition").set("service_started").say("%s may start before %s is ready.", c.Name, c.Subject)
	case cause.Constraint:
		list := s.at("deploy", "placement", "constraints")
		if list.value == "" {
			for _, text := range c.Deploy.Placement.Constraints {
				list.set(replaceList).item(text).set(quote(text))
			}
		}
		list.item(c.Subject).set("").say("%s may run on a node that does not meet %s.", c.Name, c.Subject)
	}
}

func (p *proposal) runOneCopy(s cause.Service) {
	n := p.service(s)
	n.at("deploy", "replicas").set("1").say("%s runs as one copy, because its data is on one node. It is down during a deploy.", s.Name)
	if s.Scale != nil {
		n.at("scale").set("1")
	}
	if s.Deploy != nil && s.Deploy.Mode == "global" {
		n.at("deploy", "mode").set("replicated")
	}
}
