package backup

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/platform/volumes"
	sup "github.com/supnode/supnode/supervisor"
)

// planner decides what a restore does, from what the repository and the nodes hold.
type planner struct {
	sup.RestorePlan
	request    sup.RestoreRequest
	catalog    catalog
	incomplete string // why the catalog may lack backups
	volumes    []sup.VolumeInfo

	downloads  []volumes.Download   // one for each of Volumes
	mismatches map[sup.Key]string   // how archives differ from the layouts of their volumes
	holdings   map[sup.Key]holdings // of each of Volumes, when the plan was made

	stop    []sup.Key // the children that have the volumes, in the order of their manifests
	start   []sup.Key
	blocked bool // some of them cannot start until the operator has acted on a warning
}

// isUsable reports whether a volume's bound copy is on a node that answers.
func (p *planner) isUsable(k sup.Key) bool {
	return slices.ContainsFunc(p.volumes, func(v sup.VolumeInfo) bool {
		return v.Supervisor == k.Supervisor && v.Name == k.Child && slices.ContainsFunc(v.Copies, func(c sup.VolumeCopy) bool {
			return c.ID == v.Copy && c.Node == v.Node || v.Copy == "" && c.State == sup.CopyActive
		})
	})
}

func (p *planner) includes(k sup.Key) bool {
	return slices.ContainsFunc(p.Volumes, func(v sup.RestoredVolume) bool { return v.Name() == k.String() })
}

func (p *planner) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Warnings, text) {
		p.Warnings = append(p.Warnings, text)
	}
}

func (p *planner) plan(s *fsm.State) error {
	q := p.request
	if p.incomplete != "" {
		if !slices.ContainsFunc(p.catalog.of(cmp.Or(q.From, q.Volume)), func(a archive) bool { return a.ID == q.At }) {
			return fmt.Errorf("%s; try again, or choose one from `supnode backups history` with --at ID", p.incomplete)
		}
		p.warn("%s", p.incomplete)
	}
	var err error
	switch {
	case q.All:
		err = p.addAll(s)
	case q.From != "":
		err = p.addCopy(s)
	default:
		err = p.addGroup(s, q.Volume)
	}
	if err != nil {
		return err
	}
	slices.SortFunc(p.Volumes, func(a, b sup.RestoredVolume) int { return cmp.Compare(a.Name(), b.Name()) })
	sum := sha256.New()
	p.mismatches, p.holdings = map[sup.Key]string{}, map[sup.Key]holdings{}
	for _, v := range p.Volumes {
		k := keyOf(v.Name())
		p.holdings[k] = holdingsOf(s, p.volumes, k)
		fmt.Fprintln(sum, v.Backup.Snapshot+v.To, v.Node, p.holdings[k]) // a restore changes these, so a plan is carried out only once
		p.addDownload(s, v)
		if v.To == "" {
			p.warnOfLaterJobs(s, v.Backup)
		}
	}
	p.ID = fmt.Sprintf("%.8x", sum.Sum(nil))
	return p.planChildren(s)
}

// addAll adds each volume that has a backup and no usable copy, and names all others.
func (p *planner) addAll(s *fsm.State) error {
	failed := false
	tried := map[string]bool{nameOf(fsm.StateBackup): true}
	for _, a := range p.catalog.of("") {
		if k := keyOf(a.Name); !tried[a.Name] && !p.includes(k) && !p.isUsable(k) {
			tried[a.Name] = true
			if v := s.Volume(k); v.Copy == "" && v.Version != 0 {
				p.warn("volume %s was deleted and is left out; to get it back, run `supnode volumes restore %[1]s`", k)
			} else if err := p.addLost(s, k); err != nil {
				failed = true
				p.Missing = append(p.Missing, k.String())
				p.warn("volume %s is left out: %s", k, err)
			}
		}
	}
	p.Missing = slices.DeleteFunc(p.Missing, func(name string) bool { return p.includes(keyOf(name)) }) // a later group may have it
	var usable []string
	for _, v := range s.Volumes("") {
		switch {
		case v.Copy == "" || tried[v.Key.String()] || p.includes(v.Key):
		case p.isUsable(v.Key):
			usable = append(usable, v.Key.String())
		default:
			if policyOf(s, v.Key).Method != sup.BackupOff {
				p.Missing = append(p.Missing, v.Key.String())
			}
			p.warn("volume %s is left out: it has no backup, so keep the disk of %s; to give up its data, "+
				"stop its children and run `supnode volumes rm %[1]s --yes`", v.Key, v.Node)
		}
	}
	if len(usable) > 0 {
		p.warn("these volumes have a usable copy and are left out: %s", strings.Join(usable, ", "))
	}
	if failed && len(p.Volumes) == 0 {
		return errors.New(strings.Join(p.Warnings, "\n"))
	}
	return nil
}

// planChildren decides which children are stopped and started, in place of any earlier decision.
func (p *planner) planChildren(s *fsm.State) error {
	p.stop, p.start, p.Children = nil, nil, nil
	for _, v := range p.Volumes {
		if err := p.addChildren(s, keyOf(v.Name()).Supervisor); err != nil {
			return err
		}
		if err := p.checkLayout(s, v); err != nil {
			return err
		}
	}
	return nil
}

// warnOfLaterJobs names the jobs whose work a backup may lack. A migration reaches its database over the
// network, so every job of the manifest counts, and only the operator knows which are safe to repeat.
func (p *planner) warnOfLaterJobs(s *fsm.State, b sup.Backup) {
	top := keyOf(b.Name).Supervisor
	manifest, _ := s.Manifest(top, 0) // empty if there is none
	for k, spec := range manifest.Workers(top, sup.ListedWorkers) {
		k.Child = spec.ID
		c := s.Child(k)
		if c == nil || c.LastExit == nil || c.LastExit.At <= b.Time.UnixNano() {
			continue
		}
		const text = "the job %s has run since the backup; if the restored data needs its work, run `supnode %s %[1]s` after the restore"
		if c.Schedule != nil {
			p.warn(text, k, "schedules run")
		} else if c.Status(s.Clock()) == sup.StatusExited {
			p.warn(text, k, "restart")
		}
	}
}

// addLost adds a volume whose copy no node has reported, unless a running child shows that it may be intact.
func (p *planner) addLost(s *fsm.State, k sup.Key) error {
	for _, u := range groupOf(s, k) {
		if c := s.Child(u.Key); c != nil && c.Phase == fsm.Running && !c.Disconnected() && slices.Contains(u.Volumes, k) {
			return fmt.Errorf("%s is running on %s, which has not reported the copy of %s; try again, or restore that volume by its name",
				c.Key, c.Node, k)
		}
	}
	return p.addGroup(s, k.String())
}

// addGroup adds a volume, those that were saved with it, and those without which its children could not start.
func (p *planner) addGroup(s *fsm.State, name string) error {
	k := keyOf(name)
	first, limit, err := p.catalog.choose(name, p.request.At)
	if err != nil {
		return err
	}
	node, err := p.chooseNode(s, k)
	if err != nil {
		return err
	}
	before := len(p.Volumes)
	p.addRun(first, node)
	var others []sup.Key
	for _, u := range groupOf(s, k) {
		others = append(others, u.Volumes...)
	}
	for i, other := range others {
		switch v := s.Volume(other); {
		case p.includes(other) || slices.Index(others, other) < i || p.isUsable(other) && cmp.Or(v.Node, node) == node:
		case p.isUsable(other):
			p.blocked = true
			p.warn("the children also need volume %s, which is on %s; run `supnode volumes move %[1]s %[3]s`", other, v.Node, node)
		default:
			hasBackups := len(p.catalog.of(other.String())) > 0
			if a, err := p.catalog.newest(other.String(), limit); err == nil {
				p.addRun(a, node)
			} else if v.Copy != "" {
				p.blocked = true
				remedy := "it has no backup, so bring back its node"
				if hasBackups {
					remedy = "restore it"
				}
				p.warn("the children also need volume %s; %s, or let it start empty with `supnode volumes rm %[1]s --yes`", other, remedy)
			} else if hasBackups { // the children would create it empty
				p.Volumes = p.Volumes[:before]
				return err
			}
		}
	}
	return nil
}

func (p *planner) addRun(of archive, node sup.NodeName) {
	for _, a := range p.catalog.of("") {
		if a.ID == of.ID && !p.includes(keyOf(a.Name)) {
			p.Volumes = append(p.Volumes, sup.RestoredVolume{Backup: a.Backup, Node: node})
			if full, ok := p.catalog.beforeEmptyStart(a); ok {
				p.warn("backup %s of %s is of a copy that began empty; the last one of the previous copy is %s", a.ID, a.Name, full.ID)
			}
		}
	}
}

func (p *planner) chooseNode(s *fsm.State, k sup.Key) (sup.NodeName, error) {
	isUp := func(name sup.NodeName) bool {
		n := s.Node(name)
		return n != nil && n.Live() && slices.Contains(n.Behaviors, sup.ExecBehavior)
	}
	switch home, wanted := s.Volume(k).Node, p.request.Node; {
	case isUp(home) && (wanted == "" || p.request.All):
		return home, nil
	case isUp(wanted):
		return wanted, nil
	case wanted != "":
		return "", fmt.Errorf("node %.100s is not up, or runs no commands; see `supnode nodes list`", wanted)
	case home == "":
		return "", fmt.Errorf("volume %s is on no node; choose one with --node", k)
	default:
		return "", fmt.Errorf("volume %s is on %s, which is not up; choose another node with --node", k, home)
	}
}

// addChildren adds the children of a manifest that have any of the volumes. It keeps their order, because each
// start is awaited, and a child may not become ready without an earlier one.
func (p *planner) addChildren(s *fsm.State, manifest sup.Name) error {
	for _, u := range s.VolumeUsers(manifest) {
		c := s.Child(u.Key)
		i := slices.IndexFunc(p.Volumes, func(v sup.RestoredVolume) bool { return slices.Contains(u.Volumes, keyOf(v.Name())) })
		if c == nil || i < 0 || slices.Contains(p.stop, u.Key) {
			continue
		}
		if n := s.Node(c.Node); c.Phase != fsm.Unplaced && (n == nil || !n.Live()) {
			return fmt.Errorf(
				"%s may still be running on %s, which is unreachable; once that host is off, run `supnode nodes release %[2]s`",
				c.Key, c.Node)
		}
		if node := p.Volumes[i].Node; u.Pin != "" && u.Pin != node {
			p.blocked = true
			p.warn("%s is pinned to %s; after the restore, change its selector to %s and apply the manifest", c.Key, u.Pin, node)
		}
		p.stop = append(p.stop, c.Key)
		interrupted := slices.Contains(s.Backup(fsm.RestoreBackup).Stopped, c.Key)
		switch {
		case interrupted:
			p.start, p.Children = append(p.start, c.Key), append(p.Children, c.Key.String())
		case c.Schedule != nil && c.Schedule.Paused:
		case c.Schedule == nil && c.Halted:
			p.warn("%s is stopped and stays so; start it with `supnode restart %[1]s`", c.Key)
		case c.Schedule == nil && c.Phase == fsm.Unplaced && !c.Wants && !c.Due && c.Why == 0: // a job that has finished must not run again
			p.stop = p.stop[:len(p.stop)-1]
		default:
			p.start, p.Children = append(p.start, c.Key), append(p.Children, c.Key.String())
		}
	}
	return nil
}
