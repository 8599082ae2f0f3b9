package override

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/localdir"
	"github.com/supnode/supnode/cli/internal/compose/vars"
	"github.com/supnode/supnode/cli/internal/shell"
)

var (
	// ofTheHost matches the paths that describe a host, so that a copy would be of no use.
	ofTheHost = regexp.MustCompile(
		`^/(|etc|usr|var/log|var/lib/docker(/containers|/volumes)?|etc/(passwd|group|hosts|hostname|machine-id|os-release)|` +
			`(proc|sys|dev|run|var/run|lib|lib64|bin|sbin|usr/(lib|bin|share/zoneinfo)|etc/ssl/certs)(/.*)?|.*\.sock)$`)
	notInName = regexp.MustCompile(`[^A-Za-z0-9_]+`)
)

func describesHost(source string) bool {
	return ofTheHost.MatchString(source) && !strings.HasPrefix(source, "/run/media/") // where desktops mount disks
}

// mountOf returns the mount that a cause is about.
func mountOf(c cause.Cause) types.ServiceVolumeConfig {
	return c.Volumes[slices.IndexFunc(c.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Target == c.Subject })]
}

// replaceMount puts a named volume in the place of a bind mount, or removes a mount that no volume can replace.
func (p *proposal) replaceMount(c cause.Cause) {
	v := mountOf(c)
	source := path.Clean(v.Source)
	isRelative := !path.IsAbs(source) && !strings.HasPrefix(source, "~")
	if isRelative {
		source = filepath.Join(p.project.Dir(), source)
	}
	isFile := localdir.LooksLikeFile(source) && (localdir.LooksLikeFile(v.Target) || v.ReadOnly)
	info, err := os.Stat(source)
	if err == nil {
		isFile = !info.IsDir()
	}
	isMissing := isRelative && os.IsNotExist(err)
	switch {
	case isMissing && vars.SampleAdvice(source) != "": // the refusal has the better remedy
		return
	case describesHost(source):
		p.removeMount(c.Service, v).say("%s does not see the host's %s.", c.Name, source)
	case isFile, isMissing && c.Replicated:
		n := p.removeMount(c.Service, v).say("%s runs without %s, and so without the settings, protections or data in it. "+
			"What it writes to %s is lost at each start. To upload it instead, put it into the project and add:",
			c.Name, v.Source, v.Target)
		n.say("  - %s", quote("./"+path.Base(source)+":"+v.Target+":ro"))
	case isMissing:
		p.mountVolume(c.Service, v, source).say("%s does not exist, so %s gets a new volume, which has only the image's files. "+
			"Files that you put there later are not deployed, and a mount of a directory above it does not show the volume.",
			v.Source, c.Name)
	default:
		n := p.mountVolume(c.Service, v,
			source).say("The data in %s stays behind: the volume starts empty, and no other path shows its files. "+
			"Later changes on the host, such as renewed certificates, do not reach it. "+
			"To import the data, stop its users and run this before the first apply:", v.Source)
		n.say("  sudo tar -cC %s . | %s", quotePath(source), p.importCommand(p.volumes[source]))
	}
	if path.IsAbs(v.Source) {
		p.root.at(c.Section).say(
			"To keep a host path instead, create it on the nodes, allow it in exec.containers.volumes, and write its mount as before.")
	}
}

// quotePath quotes a path for a shell, which is to expand a leading ~.
func quotePath(name string) string {
	if rest, ok := strings.CutPrefix(name+"/", "~/"); ok {
		return "~/" + shell.Quote(path.Clean(rest))
	}
	return shell.Quote(name)
}

func (p *proposal) importCommand(volume string) string {
	return "supnode volumes import " + shell.Quote(p.project.Config().Name+"/"+volume) + " NODE"
}

// mountVolume mounts the volume that stands for a path. Compose merges mounts by their targets.
func (p *proposal) mountVolume(s cause.Service, v types.ServiceVolumeConfig, source string) *node {
	if p.volumes[source] == "" {
		p.volumes[source] = p.unusedVolume(s.Name + "-" + path.Base(source))
		p.root.at("volumes", p.volumes[source]).set("{}")
	}
	p.remounted = append(p.remounted, s)
	named := types.ServiceVolumeConfig{Type: types.VolumeTypeVolume, Source: p.volumes[source], Target: v.Target, ReadOnly: v.ReadOnly}
	return p.service(s).at("volumes").item(v.Target).set(formatMount(named))
}

func slug(text string) string { return strings.Trim(notInName.ReplaceAllString(text, "-"), "-") }

// unusedVolume avoids the names of declared volumes, and those that directories and anonymous volumes get.
func (p *proposal) unusedVolume(base string) string {
	config := p.project.Config()
	taken := slices.AppendSeq(config.VolumeNames(), maps.Values(p.volumes))
	for _, s := range config.AllServices() {
		for _, v := range s.Volumes {
			taken = append(taken, slug(cmp.Or(v.Source, s.Name+v.Target)))
		}
	}
	base = fmt.Sprintf("%.100s-volume", slug(base)) // an image's VOLUME /data becomes SERVICE-data
	name := base
	for n := 2; slices.Contains(taken, name); n++ {
		name = fmt.Sprint(base, "-", n)
	}
	return name
}

func (p *proposal) removeMount(s cause.Service, removed types.ServiceVolumeConfig) *node {
	return p.repeatMounts(s).item(removed.Target).set("")
}

// repeatMounts makes the file replace the whole list of mounts, which is the only way to remove one.
func (p *proposal) repeatMounts(s cause.Service) *node {
	list := p.service(s).at("volumes")
	if list.value == "" {
		list.set(replaceList).say("This list replaces all mounts of %s, so make later changes to them here.", s.Name)
		for _, v := range s.Volumes {
			n := list.item(v.Target)
			n.set(cmp.Or(n.value, formatMount(v)))
		}
	}
	return list
}

// formatMount uses the short syntax if that says everything.
func formatMount(v types.ServiceVolumeConfig) string {
	isPlainBind := v.Type == types.VolumeTypeBind && strings.IndexAny(v.Source, "./~") == 0 &&
		(v.Bind == nil || bool(v.Bind.CreateHostPath))
	isPlainVolume := v.Type == types.VolumeTypeVolume && len(v.Source) > 1 && (v.Volume == nil || v.Volume.Subpath == "")
	switch {
	case !isPlainBind && !isPlainVolume, strings.ContainsAny(v.Source+v.Target, ":\x00"):
		return quote(v)
	case v.ReadOnly:
		return quote(v.Source + ":" + v.Target + ":ro")
	}
	return quote(v.Source + ":" + v.Target)
}

// explainLocalVolume gives the cost of ignoring a volume's driver or its options.
func (p *proposal) explainLocalVolume(n *node, volume string) {
	config := p.project.Config()
	inDocker := cmp.Or(config.Volumes[volume].Name, config.Name+"_"+volume)
	n.say("The data of %s stays behind: it becomes an empty volume on the disk of one node. "+
		"To import the data, stop its users and run this before the first apply:", volume)
	n.say("  docker run --rm -v %s busybox tar -cC /data . | %s",
		shell.Quote(inDocker+":/data:ro"), p.importCommand(strings.TrimPrefix(inDocker, config.Name+"_")))
}
