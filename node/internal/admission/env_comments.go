package admission

import (
	"context"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/manifest/envfile"
	sup "github.com/supnode/supnode/supervisor"
)

const commentRefusal = "line %d of %s has a comment after an unquoted value, which would become part of the variable in %s; " +
	`write NAME="value" # comment, or NAME="value # text" if the text belongs to the value`

// checkEnvComments refuses a new or changed command whose env_secret or env_file has a line such as
// OPEN=false # closed. Compose and dotenv drop the comment, whereas systemd and docker run keep it.
func (r *candidate) checkEnvComments(ctx context.Context) *sup.Problem {
	if !r.isWritten() || r.mode == Drift {
		return nil
	}
	for _, d := range distinctCommands(r.Spec) {
		command := d.command()
		if command.EnvSecret == "" && len(command.EnvFile) == 0 || r.isUnchanged(d) {
			continue
		}
		hasSecret := func(other declaration) bool { return other.command().EnvSecret == command.EnvSecret }
		if line := envfile.InlineComment(r.secretValue(command.EnvSecret)); line > 0 && !r.inherits(d, hasSecret) {
			return refuse(d.key, fmt.Sprintf(commentRefusal, line, "env_secret "+command.EnvSecret, d))
		}
		if len(command.EnvFile) == 0 {
			continue
		}
		nodes := r.eligibleNodes(d)
		if pinned := d.selector; pinned.Pinned() {
			nodes = slices.DeleteFunc(nodes, func(n *fsm.Node) bool { return n.Name != pinned.Node })
		}
		hasFiles := func(other declaration) bool { return slices.Equal(other.command().EnvFile, command.EnvFile) }
		if found, ok := r.EnvFiles.FindComment(ctx, nodes, command.EnvFile); ok && !r.inherits(d, hasFiles) {
			return refuse(d.key, fmt.Sprintf(commentRefusal, found.Line, fmt.Sprintf("env_file %s on %s", found.Path, found.Node), d))
		}
	}
	return nil
}
