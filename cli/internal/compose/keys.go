package compose

import (
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/cli/internal/compose/keys"
)

// extension is the key whose fields are copied to the manifest.
const extension = "x-supnode"

// checkKeys applies the rules to the keys below a value of the model.
func (s *service) checkKeys(value any, pattern string, path []string) {
	if list, ok := value.([]any); ok {
		for _, item := range list {
			s.checkKeys(item, pattern, path)
		}
	}
	fields, _ := value.(map[string]any)
	for _, key := range sortedKeys(fields) {
		below, r, known := keys.RuleOf(pattern, key)
		path := append(slices.Clip(path), key)
		name := strings.Join(path[2:], ".")
		switch {
		case !known && strings.HasPrefix(key, "x-"), r.Kind != keys.Converted && classify.IsDefault(fields[key]):
		case !known:
			s.refuse(s.At(path...), "%s is not supported", name)
		case name == "extra_hosts" && classify.OnlyNamesGateway(s.config):
		case name == "volumes.bind.propagation" && fields[key] == "rprivate": // the default
		case path[0] == s.section && slices.Contains([]string{"labels", "label_file", "deploy.labels"}, name) && s.readsLabels:
		case name == "cap_add" && classify.OnlyAddsNice(s.config) && !s.accepts(name):
			s.advise(s.At(path...), "cap_add is ignored: %s runs without SYS_NICE, so it cannot raise its priority", s.Name)
		case r.Kind == keys.Refused:
			s.unsupported(s.At(path...), name, r.Reason)
		case r.Kind == keys.Cosmetic && len(s.Find(path...)) > 0: // otherwise compose-go has added it
			s.warn(s.At(path...), "%s is ignored: %s", name, r.Reason)
		case r.Kind == keys.Converted && keys.HasRules(below):
			s.checkKeys(fields[key], below, path)
		}
	}
}

// unsupported refuses a feature that the service will lack, unless x-supnode accepts that.
func (s *service) unsupported(at entry, feature, reason string) {
	if !s.accepts(feature) {
		s.blame(cause.Unsupported, feature)
		s.refuse(at, "%s is not supported: %s (to run without it, add %[1]s to x-supnode.accept)", feature, reason)
	}
}
