package admin

import (
	"encoding/json"
	"reflect"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

// exportedManifest is a manifest that can be encoded the way a person would write it: with flat
// commands and without defaults.
type exportedManifest struct {
	spec    sup.Spec
	compact bool
}

// Schema implements huma.SchemaProvider.
func (exportedManifest) Schema(r huma.Registry) *huma.Schema {
	return r.Schema(reflect.TypeFor[sup.Spec](), true, "")
}

func (m exportedManifest) MarshalJSON() ([]byte, error) {
	if !m.compact {
		return json.Marshal(m.spec)
	}
	bare := m.spec
	bare.Selector, bare.Intensity = nil, nil
	defaults := bare.WithDefaults() // those of the top level depend on its children
	if !spreadsAnySet(&defaults) {
		omitDefault(&m.spec.Selector, sup.LocalFirst) // only here: a nested supervisor defaults to its parent's
	}
	return json.Marshal(newCompactSpec(m.spec, *defaults.Intensity, nestedDefault(m.spec)))
}

// nestedDefault returns the intensity that a sub-supervisor without one would get in a manifest.
func nestedDefault(s sup.Spec) sup.Intensity {
	s.Children = append([]sup.ChildSpec{{Supervisor: &sup.Spec{}}}, s.Children...)
	return *s.WithDefaults().Children[0].Supervisor.Intensity
}

// spreadsAnySet reports whether a manifest has replicas that are spread because it names no selector.
func spreadsAnySet(s *sup.Spec) bool {
	for _, c := range s.Workers(s.Name, sup.DeclaredWorkers) {
		if c.Implied != nil && c.Implied.Spread {
			return true
		}
	}
	return false
}

// The outer fields of these types shadow the embedded ones, which puts them in reading order.
type (
	compactSpec struct {
		sup.Spec
		ChildTemplate *compactChild  `json:"child_template,omitempty"`
		Children      []compactChild `json:"children,omitempty"`
	}
	compactChild struct {
		ID      sup.ChildID     `json:"id,omitempty"`
		Count   *int            `json:"count,omitempty"`
		Command json.RawMessage `json:"command,omitempty"`
		sup.ChildSpec
		Supervisor *compactSpec `json:"supervisor,omitempty"`
	}
)

func omitDefault[T any](field *T, value T) {
	if reflect.DeepEqual(*field, value) {
		*field = *new(T)
	}
}

func newCompactSpec(s sup.Spec, defaultIntensity, nested sup.Intensity) compactSpec {
	defaults := sup.Spec{}.WithDefaults()
	omitDefault(&s.Strategy, defaults.Strategy)
	omitDefault(&s.Intensity, &defaultIntensity)
	// The state does not record that the author confirmed it.
	needsConfirmation := s.Intensity == nil && !defaultIntensity.Waits() && warning.NeedsIntensity(&s)
	if needsConfirmation || reflect.DeepEqual(s.Intensity, defaults.Intensity) {
		s.Intensity = defaults.Intensity
		s.Intensity.Exceeded = sup.ExceededStop
	}
	omitDefault(&s.AutoShutdown, defaults.AutoShutdown)
	out := compactSpec{Spec: s}
	if s.ChildTemplate != nil {
		out.ChildTemplate = new(newCompactChild(*s.ChildTemplate, nested))
	}
	for _, c := range s.Children {
		out.Children = append(out.Children, newCompactChild(c, nested))
	}
	return out
}

func newCompactChild(c sup.ChildSpec, nested sup.Intensity) compactChild {
	c = c.Flattened()
	bare := c
	bare.Restart, bare.ShutdownTimeout, bare.InitTimeout = "", nil, nil
	defaults := bare.WithDefaults().Resolved()
	omitDefault(&c.Restart, sup.Permanent)
	if !c.HasNamedVolume() { // otherwise it has other defaults, which the export has omitted
		omitDefault(&c.ShutdownTimeout, defaults.ShutdownTimeout)
		if c.Route == nil || !c.HasInitTimeout() {
			omitDefault(&c.InitTimeout, defaults.InitTimeout)
		}
	}
	out := compactChild{ID: c.ID, Count: c.Count, ChildSpec: c}
	if c.FlatCommand != nil {
		out.Command = c.Command
	}
	if c.Supervisor != nil {
		out.Supervisor = new(newCompactSpec(*c.Supervisor, nested, nested))
	}
	return out
}
