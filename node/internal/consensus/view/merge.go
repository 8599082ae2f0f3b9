package view

// rule says how the nodes exchange one section.
type rule struct {
	name string
	of   func(*View) section
	// startsAtLeader means that old content would do more harm than none. While the section is unknown, a
	// node therefore accepts it only from a source that is as current as the leader.
	startsAtLeader bool
	serversOnly    bool
}

const servicesName = "services"

var rules = []rule{
	{name: "version", of: func(v *View) section { return &v.Version }, startsAtLeader: true},
	{name: "ancestors", of: func(v *View) section { return &v.Ancestors }},
	{name: "servers", of: func(v *View) section { return &v.Servers }, startsAtLeader: true},
	{name: "revoked", of: func(v *View) section { return &v.Revoked }},
	{name: "token_mode", of: func(v *View) section { return &v.TokenMode }, startsAtLeader: true},
	{name: servicesName, of: func(v *View) section { return &v.Services }},
	{name: "tokens", of: func(v *View) section { return &v.Tokens }, serversOnly: true},
	{name: "records", of: func(v *View) section { return &v.Records }, serversOnly: true},
}

// exchange describes the two ends of a transfer of sections.
type exchange struct {
	current  bool // the source is an established leader, or has caught up with one
	toServer bool
}

// accepts reports whether a node takes an offered section in place of the one that it has.
func (r rule) accepts(has, offered Head, x exchange) bool {
	switch {
	case offered.Digest == "", r.serversOnly && !x.toServer:
		return false
	case has.Digest == "":
		return x.current || !r.startsAtLeader
	}
	return has.Stamp.Before(offered.Stamp)
}

// section is a *Section of any content.
type section interface {
	head() Head
	// take copies a section of the same type, and reports whether the content has changed.
	take(section) bool
	// omit replaces the section with a head alone.
	omit(Head)
	forget()
}

func (s *Section[T]) head() Head  { return s.Head }
func (s *Section[T]) omit(h Head) { *s = Section[T]{Head: h, Omitted: true} }
func (s *Section[T]) forget()     { *s = Section[T]{} }

func (s *Section[T]) take(from section) (changed bool) {
	switch offered := from.(*Section[T]); {
	case !s.Differs(offered):
		s.Head = offered.Head
	case !offered.Omitted:
		*s, changed = *offered, true
	}
	return changed
}

// merge takes the newer sections of a view of the same cluster, and reports whether any content has changed.
func (v *View) merge(offered *View, x exchange) (changed bool) {
	if offered.Cluster == "" || v.Cluster != "" && v.Cluster != offered.Cluster {
		return false
	}
	v.Cluster = offered.Cluster
	for _, r := range rules {
		own, other := r.of(v), r.of(offered)
		if r.accepts(own.head(), other.head(), x) && own.take(other) {
			v.ChangedAt = max(v.ChangedAt, own.head().Stamp.Index)
			changed = true
		}
	}
	return changed
}

// newerThan returns the sections that a node with the given heads accepts, and whether any has content.
func (v *View) newerThan(heads map[string]Head, x exchange) (newer View, hasContent bool) {
	newer.Cluster = v.Cluster
	for _, r := range rules {
		switch own, theirs := r.of(v), heads[r.name]; {
		case !r.accepts(theirs, own.head(), x):
		case theirs.Digest == own.head().Digest:
			r.of(&newer).omit(own.head())
		default:
			r.of(&newer).take(own)
			hasContent = true
		}
	}
	return newer, hasContent
}

// Heads returns the heads of the known sections by name.
func (v *View) Heads() map[string]Head {
	heads := map[string]Head{}
	for _, r := range rules {
		if head := r.of(v).head(); head.Digest != "" {
			heads[r.name] = head
		}
	}
	return heads
}

func (v *View) forgetServerSections() {
	for _, r := range rules {
		if r.serversOnly {
			r.of(v).forget()
		}
	}
}

func sameContent(a, b *View) bool {
	for _, r := range rules {
		if r.of(a).head().Digest != r.of(b).head().Digest {
			return false
		}
	}
	return a.Cluster == b.Cluster
}
