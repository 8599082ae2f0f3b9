package actortest

import (
	"context"
	"fmt"
	"slices"

	"github.com/supnode/supnode/supervisor"
)

// whoIs returns the holder of a name. f.mu is held.
func (f *Cluster) whoIs(name string) (k supervisor.Key, c *child, err error) {
	for _, p := range f.pools {
		for _, c := range p.children {
			if slices.Contains(c.names, name) {
				return supervisor.Key{Supervisor: p.spec.Name, Child: c.spec.ID}, c, nil
			}
		}
	}
	return k, nil, &supervisor.Problem{Code: supervisor.CodeNameNotFound, Name: name, Detail: fmt.Sprintf("name %q not found", name)}
}

// Named implements actor.Cluster.
func (f *Cluster) Named(_ context.Context, name string) (supervisor.Ref, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	k, _, err := f.whoIs(name)
	if err != nil {
		return supervisor.Ref{}, err
	}
	return f.Ref(k.Supervisor, k.Child), nil
}

// PutName implements actor.Cluster.
func (f *Cluster) PutName(_ context.Context, name string, to supervisor.Ref) (err error) {
	k := supervisor.KeyOf(to.Key())
	missing := f.with(k, func(_ *pool, c *child) {
		switch has, _, none := f.whoIs(name); {
		case none != nil:
			c.names = append(slices.Clone(c.names), name)
		case has != k:
			err = &supervisor.Problem{Code: supervisor.CodeNameTaken, Name: name, Detail: fmt.Sprintf("name %q is taken by %s", name, has)}
		}
	})
	if missing != nil {
		return missing
	}
	return err
}

// DeleteName implements actor.Cluster.
func (f *Cluster) DeleteName(_ context.Context, name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, c, err := f.whoIs(name)
	if err == nil {
		c.names = slices.DeleteFunc(slices.Clone(c.names), func(n string) bool { return n == name })
	}
	return err
}
