package secret

// The secrets in which services keep their settings and records. No manifest or put can use these names.
const (
	BackupRepository = "backup:repository"
	NotifyTargets    = "notify:targets"
	NotifyPosted     = "notify:posted"
)

// NeedsAdmin reports whether deleting or reverting a secret needs the admin role, because that would
// end or falsify the backups or the notifications.
func NeedsAdmin(name string) bool {
	return name == BackupRepository || name == NotifyTargets || name == NotifyPosted
}
