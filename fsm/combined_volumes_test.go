package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var scenarioVolumes = []string{"x", "y"}

var _ = addFeature(combinedFeature{
	actions: []action{
		// The replica lags, like the state from which a leader or an operator has decided.
		{4, func(g *scenario) *Command {
			s := oneOf(g, g.replica, g.s)
			if u := oneOf(g, s.VolumeUsers(appName)...); u.Placed {
				return openCommand(g, s, s.Child(u.Key))
			}
			return applyWithVolumes(g)
		}},
		{3, func(g *scenario) *Command {
			v := oneOf(g, g.replica, g.s).Volume(VolumeKey(appName, sup.ChildID(oneOf(g, scenarioVolumes...))))
			v.Node, v.Copy, v.Retired = oneOf(g, scenarioNodes...), fmt.Sprint("import", g.s.index), []string{"stray"}
			if g.oneIn(4) {
				v.Node, v.Copy = "", ""
			}
			bind := &BindVolume{Volume: v}
			other := oneOf(g, g.replica, g.s).Volume(VolumeKey(appName, sup.ChildID(oneOf(g, scenarioVolumes...))))
			if g.s.has(feature.SafeRestores) && other.Key != v.Key {
				other.Node, other.Copy = v.Node, v.Copy
				bind.With = []Volume{other}
			}
			return g.request(Command{BindVolume: bind})
		}},
		{1, func(g *scenario) *Command {
			if !g.s.has(feature.VolumeUse) {
				return applyWithVolumes(g)
			}
			v := oneOf(g, g.replica, g.s).Volume(VolumeKey(appName, sup.ChildID(oneOf(g, scenarioVolumes...))))
			v.Used = oneOf[int64](g, 1, 2, 3)
			return &Command{RecordVolumeUse: &RecordVolumeUse{[]Volume{v}}}
		}},
	},
	childOptions: []func(*scenario, *sup.ChildSpec){giveVolumes, giveVolumes, giveVolumes},
	progress: func(g *scenario) *Command {
		for _, u := range g.s.VolumeUsers(appName) {
			unbound := slices.ContainsFunc(u.Volumes, func(k sup.Key) bool { return g.s.Volume(k).Copy == "" })
			if c := g.s.Child(u.Key); unbound && u.Placed && c.Phase == Placed && c.Inc.Gen == g.s.gen && !g.s.isLost(c) {
				return openCommand(g, g.s, c)
			}
		}
		return nil
	},
	invariant: volumesKeepTheirData,
})

// applyWithVolumes gives a child volumes, since other options and edits often overwrite its command.
func applyWithVolumes(g *scenario) *Command {
	g.nextManifest()
	next := g.file.Clone()
	if _, c := g.position(&next); c != nil {
		giveVolumes(g, c)
	}
	if len(next.WithDefaults().Validate()) == 0 {
		g.file = next
	}
	apply := &ApplyManifest{Spec: g.prepared(g.file), Home: "n2", NewVolumes: g.s.has(feature.Volumes)}
	apply.Pull, apply.AllowDataLoss = g.s.has(feature.VolumeDefaults), g.s.has(feature.VolumeDefaults)
	return g.request(Command{ApplyManifest: apply})
}

func giveVolumes(g *scenario, c *sup.ChildSpec) {
	if c.Supervisor == nil && g.s.has(feature.Volumes) {
		c.Behavior, c.Args = sup.ExecBehavior, sup.Args(sup.ExecArgs{Command: oneOf(g, "v1", "v2"), Volumes: subset(g, scenarioVolumes)})
	}
}

// openCommand returns the command that the node of a placed child asks for.
func openCommand(g *scenario, s *State, c *Child) *Command {
	open := &OpenVolumes{User: c.Key, Inc: c.Inc}
	for _, k := range VolumesOf(c.Key.Supervisor, c.Spec) {
		v := s.Volume(k)
		if v.Copy == "" {
			v.Node, v.Copy = c.Node, fmt.Sprint("new", g.s.index)
		}
		open.Volumes = append(open.Volumes, v)
	}
	return &Command{OpenVolumes: open}
}

// volumesKeepTheirData checks that only an operator changes a binding, never while a user holds a slot or
// after a start that the operator has not seen, and that users are placed where their volumes are.
func volumesKeepTheirData(g *scenario, e Entry) func(Applied) {
	before, users := g.s.Volumes(""), g.s.VolumeUsers(appName)
	incarnations := map[sup.Key]sup.Incarnation{}
	for _, u := range users {
		if u.Placed {
			incarnations[u.Key] = g.s.Child(u.Key).Inc
		}
	}
	return func(a Applied) {
		current := map[sup.Key]Volume{}
		for _, v := range before {
			current[v.Key] = v
		}
		for i, c := range e.Commands {
			switch {
			case a.Results[i].Status != OK:
			case c.OpenVolumes != nil:
				for _, v := range c.OpenVolumes.Volumes {
					if was := current[v.Key]; was.Copy != "" && was.Copy != v.Copy || slices.Contains(was.Retired, v.Copy) {
						g.Fatalf("%s may start on %s, but the volume is %s", c.OpenVolumes.User, v.Copy, compact(was))
					}
					current[v.Key] = Volume{Copy: v.Copy, Version: 1}
				}
			case c.BindVolume != nil && c.BindVolume.Volume.Version == current[c.BindVolume.Volume.Key].Version: // else it is a retry
				current[c.BindVolume.Volume.Key] = Volume{Copy: c.BindVolume.Volume.Copy, Version: 1}
				for _, v := range c.BindVolume.With {
					if v.Version != current[v.Key].Version {
						g.Fatalf("volume %s was bound although it had changed", v.Key)
					}
					current[v.Key] = Volume{Copy: v.Copy, Version: 1}
				}
			}
		}
		for k, want := range current {
			if v := g.s.Volume(k); v.Copy != want.Copy {
				g.Fatalf("volume %s is bound to %q, not %q", k, v.Copy, want.Copy)
			}
		}
		for _, was := range before {
			if v := g.s.Volume(was.Key); v.Copy != "" && v.Copy == was.Copy && v.Node == was.Node && v.Used < was.Used {
				g.Fatalf("the last use of volume %s went back from %d to %d", v.Key, was.Used, v.Used)
			}
		}
		for _, u := range g.s.VolumeUsers(appName) {
			if !u.Placed {
				continue
			}
			c := g.s.Child(u.Key)
			if why := g.s.boundElsewhere(u.Volumes, c.Node); why != "" && c.Inc.Index == g.s.index {
				g.Fatalf("%s was placed on %s, but %s", u.Key, c.Node, why)
			}
			for _, was := range before {
				if v := g.s.Volume(was.Key); was.Copy != "" && v.Copy != was.Copy && incarnations[u.Key] == c.Inc && slices.Contains(u.Volumes, v.Key) {
					g.Fatalf("volume %s was replaced while %s held a slot", v.Key, u.Key)
				}
			}
		}
	}
}
