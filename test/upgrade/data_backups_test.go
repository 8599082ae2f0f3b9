//go:build integration

package upgrade

import (
	"io/fs"
	"os"
	"os/exec"

	"github.com/supnode/supnode/test/harness"
)

// repository is the directory of a fixture's backups, relative to that of the cluster.
const repository = "repository"

const setUpBackups = `echo RESTIC_PASSWORD=sesame | supnode backups setup "$PWD/` + repository + `" --env-file -`

// archived has a volume that is restored. A copy of it is removed, so that its volume gets a final backup.
const archived = `name: archive
children:
  - {id: files, command: /bin/sleep, args: [1000], dir: "${VOLUME:data}", volumes: [data]}
backups: {data: live}
`

// notPostgres asks for the backup method of format 7. Its backups fail, which the state records too.
// PGHOST keeps them away from a database of the host.
const notPostgres = `name: pg
children:
  - id: db
    command: /bin/sh
    args: [-c, 'touch "$PGHOST/file"; exec sleep 1000']
    env: {PGHOST: "${VOLUME:data}"}
    volumes: [data]
backups: {data: postgres}
`

// writeBackups leaves a successful, a failed and a final backup. The note in archive/data is changed
// after its backup.
func writeBackups(shell *harness.Shell) {
	shell.Write("archive.yaml", archived)
	shell.Write("pg.yaml", notPostgres)
	shell.Run("supnode apply --watch 0 archive.yaml; supnode apply --watch 0 pg.yaml")
	shell.Run("sed s/archive/retired/ archive.yaml | supnode apply --watch 0 -")
	shell.Run("for name in archive retired; do supnode exec $name/files -- sh -c 'echo saved > note'; done")
	shell.Run("supnode rm retired --force")
	shell.Run(setUpBackups)
	shell.Await("supnode backups list -o json", `"final": true`)
	shell.Refuses("supnode backups run pg/data")
	shell.Run("for name in archive/data prune state; do supnode backups run $name; done")
	shell.Run("supnode exec archive/files -- sh -c 'echo changed > note'")
}

func repositoryFiles(c *harness.Cluster) (names []string) {
	c.Must(fs.WalkDir(os.DirFS(c.Dir), repository, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	return names
}

// checkBackups reads only the replicated state, so it needs neither restic nor the repository.
func checkBackups(shell *harness.Shell) {
	shell.Helper()
	shell.Run(`supnode backups list | grep -E '^archive/data +live +24h +[0-9]{4}-'`)
	shell.Run(`supnode backups list | grep -E '^pg/data +postgres '`)
	shell.Run("supnode backups list -o json", `"final": true`)
}

// restoreBackup restores a volume from the release's repository, which is now in another directory.
func restoreBackup(c *harness.Cluster, shell *harness.Shell) {
	if _, err := exec.LookPath("restic"); err != nil {
		c.Skip("restoring the release's backup needs restic")
	}
	const readNote = "supnode exec archive/files -- cat note"
	shell.Await(readNote, "changed")
	shell.Run(setUpBackups)
	shell.Run("supnode volumes restore archive/data --yes --at $(supnode backups history archive/data | awk 'END {print $2}')")
	shell.Await(readNote, "saved")
}
