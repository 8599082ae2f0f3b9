package supervisor

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// BackupMethod says how the archive of a volume is made (docs/guides/backups.md).
type BackupMethod string

// The BackupMethods.
const (
	BackupPause    BackupMethod = "pause"    // copy the directory while the children that use it are frozen
	BackupPostgres BackupMethod = "postgres" // take a base backup of a running PostgreSQL
	BackupCommand  BackupMethod = "command"  // run a command in a child, which prints a tar archive
	BackupLive     BackupMethod = "live"     // read the directory while it is in use
	BackupOff      BackupMethod = "off"      // make no backups
)

// Limits on Spec.Backups.
const (
	maxBackupPolicies = 4096
	maxBackupCommand  = 16 << 10 // bytes
	minBackupInterval = Duration(time.Minute)
	maxBackupAge      = Duration(10 * 365 * 24 * time.Hour)
	maxBackupPause    = Duration(10 * time.Minute)
)

// BackupPolicy says how and how often a volume is backed up. In JSON, a policy with only a method may be
// written as that method.
type BackupPolicy struct {
	Method   BackupMethod `json:"method,omitempty" enum:"pause,postgres,command,live,off" doc:"How the archive is made. Default: command if that field is set, and otherwise pause." cbor:"1,keyasint,omitempty"`
	Every    Duration     `json:"every,omitempty" doc:"Time between backups, at least 1m. Default: 24h." cbor:"2,keyasint,omitempty"`
	Keep     Duration     `json:"keep,omitempty" doc:"Keep every backup for this long, in addition to the newest 7, 7 daily and 4 weekly ones. Lowering it affects only later backups. Default: 48h." cbor:"3,keyasint,omitempty"`
	MaxPause Duration     `json:"max_pause,omitempty" doc:"Longest time for which the method pause freezes the children, at most 10m. Default: 10s." cbor:"4,keyasint,omitempty"`
	Command  []string     `json:"command,omitempty" output:"command" doc:"Program and arguments that print a tar archive of the volume. They run in the child, as with supnode exec." cbor:"5,keyasint,omitempty"`
	Child    string       `json:"child,omitempty" doc:"Child in which the command or PostgreSQL runs, such as db or storage/db. Default: the only child that has the volume." cbor:"6,keyasint,omitempty"`
	Path     string       `json:"path,omitempty" doc:"Directory within the volume that the command's archive holds, such as 18/docker. Default: the whole volume, or the data directory for the method postgres." cbor:"7,keyasint,omitempty"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *BackupPolicy) UnmarshalJSON(b []byte) error {
	if *p = (BackupPolicy{}); bytes.HasPrefix(b, []byte(`"`)) {
		return json.Unmarshal(b, &p.Method)
	}
	type object BackupPolicy
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode((*object)(p)); err != nil {
		return fmt.Errorf("invalid backup policy %.100s: %w", b, err)
	}
	return nil
}

// Held tells package format that the method postgres requires version 7.
func (p BackupPolicy) Held() (place string, v any) {
	return "", struct {
		Postgres bool `json:"postgres" since:"7"`
	}{p.Method == BackupPostgres}
}

func (v *validator) backups(at string, s Spec) {
	switch {
	case len(s.Backups) > 0 && v.depth > 1:
		v.add(at+"backups", "volumes belong to the top-level supervisor; move backups there")
	case len(s.Backups) > maxBackupPolicies:
		v.add(at+"backups", "too many volumes: %d (the limit is %d)", len(s.Backups), maxBackupPolicies)
	default:
		for _, name := range slices.Sorted(maps.Keys(s.Backups)) {
			if name.Valid() {
				v.backupPolicy(at+"backups."+string(name)+".", s.Backups[name])
			} else {
				v.add(at+"backups", "%.200q is not the name of a volume", name)
			}
		}
	}
}

func (v *validator) backupPolicy(at string, p BackupPolicy) {
	command := strings.Join(p.Command, " ")
	switch {
	case !slices.Contains([]BackupMethod{"", BackupPause, BackupPostgres, BackupCommand, BackupLive, BackupOff}, p.Method):
		v.add(at+"method", "%.100q is not a method; use pause, postgres, command, live or off", p.Method)
	case len(p.Command) == 0 && p.Method == BackupPostgres:
	case len(p.Command) == 0 && (p.Method == BackupCommand || p.Child != "" || p.Path != ""):
		v.add(at+"command", "give the program that prints a tar archive; the method command, child and path require it")
	case len(p.Command) == 0:
	case p.Method == BackupPause || p.Method == BackupPostgres || p.Method == BackupLive:
		v.add(at+"command", "the method %s runs no command; remove one of the two", p.Method)
	case p.Command[0] == "" || len(p.Command) > maxArgs || len(command) > maxBackupCommand || strings.Contains(command, "\x00"):
		v.add(at+"command", "use a program and its arguments: at most %d words and %d bytes, without NUL", maxArgs, maxBackupCommand)
	}
	if p.Every != 0 && (p.Every < minBackupInterval || p.Every > maxBackupAge) {
		v.add(at+"every", "%s is not between 1m and ten years", p.Every)
	}
	if p.Keep < 0 || p.Keep > maxBackupAge {
		v.add(at+"keep", "%s is not between 0s and ten years", p.Keep)
	}
	if p.MaxPause < 0 || p.MaxPause > maxBackupPause {
		v.add(at+"max_pause", "%s is not between 0s and 10m", p.MaxPause)
	}
	if p.Path != "" && (!filepath.IsLocal(p.Path) || len(p.Path) > 1024 || strings.Contains(p.Path, "\x00")) {
		v.add(at+"path", "%.200q is not a relative path within the volume", p.Path)
	}
	if ids := strings.Split(p.Child, "/"); p.Child != "" && (len(ids) > MaxDepth ||
		slices.ContainsFunc(ids, func(id string) bool { return !ChildID(id).Valid() })) {
		v.add(at+"child", "%.200q is not the ID of a child, or a path such as storage/db", p.Child)
	}
}

// BackupStatus describes the backups of a cluster.
type BackupStatus struct {
	Repository string       `json:"repository,omitempty" doc:"The restic repository, without credentials. It is absent until backups are set up." output:"none"`
	Problem    string       `json:"problem,omitempty" doc:"The reason why no backups are made." output:"none"`
	Backups    []BackupInfo `json:"backups"`

	Damage  string           `json:"damage,omitempty" doc:"What the last check of the repository has found, if it failed." output:"none" since:"7"`
	Warning string           `json:"warning,omitempty" doc:"The reason why the last list of the repository's backups was incomplete." output:"none" since:"7"`
	Restore *RestoreProgress `json:"restore,omitempty" doc:"The restore that is running." since:"7"`

	Tasks []BackupTask `json:"tasks,omitempty" doc:"The backup or restore that is running, followed by those that wait for it." since:"8"`
}

// BackupTask describes a backup or a restore that is running or waiting.
type BackupTask struct {
	ID        string    `json:"id" doc:"For a restore that was requested with a plan, the ID of that plan." output:"none"`
	Action    string    `json:"action" enum:"backup,restore" output:"none"`
	Name      string    `json:"name,omitempty" doc:"SUP/NAME, state or prune. It is absent if the request was for all volumes." output:"none"`
	Since     time.Time `json:"since" doc:"When it was requested or became due."`
	Waiting   bool      `json:"waiting,omitempty" doc:"Another task runs first."`
	Cancelled bool      `json:"cancelled,omitempty" doc:"It has been cancelled, and is about to end."`
}

// RestoreProgress describes a running restore.
type RestoreProgress struct {
	Step  string `json:"step" enum:"downloading,stopping,starting" output:"none"`
	Bytes int64  `json:"bytes" doc:"Bytes that have been downloaded."`
	Total int64  `json:"total" doc:"Bytes of all archives."`
}

// BackupInfo describes the backups of a volume or of the cluster's state, or the pruning of old backups.
type BackupInfo struct {
	Name     string       `json:"name" doc:"SUP/NAME for a volume, state for the cluster's state, or prune for the deletion of old backups." output:"none"`
	Method   BackupMethod `json:"method,omitempty" enum:"pause,postgres,command,live,off"`
	Every    Duration     `json:"every,omitempty"`
	Last     time.Time    `json:"last,omitzero" doc:"When the last successful run began. Backups of a volume's former copies do not count."`
	Size     int64        `json:"size,omitempty" doc:"Bytes of that run's archive, before deduplication and compression."`
	Duration Duration     `json:"duration,omitempty"`
	Overdue  bool         `json:"overdue,omitempty"`
	FailedAt time.Time    `json:"failed_at,omitzero" doc:"When the last run failed, if it did."`
	Failure  string       `json:"failure,omitempty" output:"none"`
	Output   string       `json:"output,omitempty" doc:"The last output of the program that failed. Requires the operator role." output:"omit"`
	Replaced []string     `json:"replaced,omitempty" doc:"Copies of the volume that a restore has retired. They may hold writes that no backup has." output:"none"`
	Final    bool         `json:"final,omitempty" doc:"No manifest names the volume, and it has had its final backup." since:"7"`
	Mismatch bool         `json:"mismatch,omitempty" doc:"The last archive lacks the layout of the volume, so a restore starts no child on it." since:"7"`
}

// Backup is a complete backup in the repository.
type Backup struct {
	Name     string    `json:"name" doc:"SUP/NAME for a volume, or state for the cluster's state."`
	ID       string    `json:"id" doc:"Volumes that were saved together share it."`
	Time     time.Time `json:"time" doc:"The backup has no later writes."`
	Began    time.Time `json:"began,omitzero" doc:"The backup has all earlier writes." since:"7"`
	Size     int64     `json:"size" doc:"Bytes of the archive."`
	Copy     string    `json:"copy" doc:"The copy of the volume, or the ID of the cluster."`
	Snapshot string    `json:"snapshot" doc:"The ID of restic's snapshot."`
	Damaged  bool      `json:"damaged,omitempty" doc:"The last check of the repository found data of this backup missing." since:"7"`
}

// RestoreRequest selects the backups that replace volumes.
type RestoreRequest struct {
	Volume string   `json:"volume,omitempty" doc:"The volume, as SUP/NAME."`
	From   string   `json:"from,omitempty" doc:"Another volume, as SUP/NAME, whose backup is used instead. The children that have the restored volume then stay stopped." since:"13"`
	All    bool     `json:"all,omitempty" doc:"In place of volume: every volume in the repository that has no usable copy."`
	At     string   `json:"at,omitempty" doc:"The ID of a backup, or an RFC 3339 time. The last, began or time of a backup selects it; another time selects the newest backup without later writes. Default: the newest backup."`
	Node   NodeName `json:"node,omitempty" doc:"The node that gets the new copies. Default: the volume's node. With all, only for volumes whose node is unavailable."`
	DryRun bool     `json:"dry_run,omitempty" doc:"Only return the plan."`
	Plan   string   `json:"plan,omitempty" doc:"Fail unless the plan is still the one that a dry run returned with this ID."`
}

// RestorePlan is what a restore would do, or has done.
type RestorePlan struct {
	ID       string           `json:"id"`
	Volumes  []RestoredVolume `json:"volumes"`
	Children []string         `json:"children,omitempty" doc:"The children that are stopped and, unless the request has from, started again."`
	Warnings []string         `json:"warnings,omitempty"`
	Missing  []string         `json:"missing,omitempty" doc:"With all, the volumes that need a backup to be restored, but have none that can be." since:"12"`
}

// RestoredVolume is a backup and the node to which it is restored.
type RestoredVolume struct {
	Backup Backup   `json:"backup"`
	Node   NodeName `json:"node"`
	To     string   `json:"to,omitempty" doc:"The volume that is replaced, if it is not that of the backup." output:"none" since:"13"`
}

// Name returns the volume that is replaced, as SUP/NAME.
func (v RestoredVolume) Name() string { return cmp.Or(v.To, v.Backup.Name) }
