package deploycmd

import (
	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/backend"
)

func (c *command) schema() *cobra.Command {
	return &cobra.Command{
		Use: "schema", Short: "Print the JSON Schema of a manifest", Args: session.Takes(),
		Long: "Print the JSON Schema of a manifest, for completion and validation in editors. To use it with\n" +
			"the YAML language server, save it and start the manifest with:\n\n" +
			"  # yaml-language-server: $schema=manifest.schema.json",
		RunE: func(*cobra.Command, []string) error {
			schema, err := backend.ManifestSchema()
			if err != nil {
				return err
			}
			return session.WriteIndented(c.Out, schema)
		},
	}
}
