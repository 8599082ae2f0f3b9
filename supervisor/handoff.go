package supervisor

import (
	"fmt"

	"github.com/supnode/supnode/internal/manifest/cmdline"
)

// handoffWarning returns a warning if the command appears to hand its work to another service.
func (c ChildSpec) handoffWarning(name string) string {
	if !cmdline.MayHandOff(c.mentions) {
		return ""
	}
	a, _ := c.spawned()
	h := cmdline.FirstHandoff(a.Command, a.Args)
	if h == nil {
		return ""
	}
	return fmt.Sprintf("%s in %q hands its work to %s, where supnode cannot stop it, so it may run twice; %s",
		h.Program, name, h.Service, h.Remedy)
}
