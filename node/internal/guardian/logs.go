package guardian

import (
	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	sup "github.com/supnode/supnode/supervisor"
)

type (
	// Logs are the output files of a node's commands, DIR/SUP/CHILD.log.
	Logs = logstore.Logs
	// LogConfig configures log rotation and retention.
	LogConfig = logstore.LogConfig
	// LogCursor is a position in a child's log that survives rotation.
	LogCursor = logstore.LogCursor
	// LogRead requests part of a log.
	LogRead = logstore.LogRead
	// LogPage is the result of a LogRead.
	LogPage = logstore.LogPage
)

// The defaults and bounds of LogConfig, and the limits of a LogRead.
const (
	DefaultLogSize, MinLogSize, MaxLogSize = logstore.DefaultLogSize, logstore.MinLogSize, logstore.MaxLogSize
	DefaultLogFiles, MaxLogFiles           = logstore.DefaultLogFiles, logstore.MaxLogFiles
	DefaultLogAge                          = logstore.DefaultLogAge
	MaxLogPage, MaxLogLines                = logstore.MaxLogPage, logstore.MaxLogLines
)

// NewLogs returns the logs stored in dir, which is created on the first write.
func NewLogs(dir string, c LogConfig, logger hclog.Logger) *Logs {
	return logstore.NewLogs(dir, c, logger)
}

// AppendLog writes whole lines to a log that no command writes. It waits for the disk.
func AppendLog(l *Logs, k sup.Key, lines []byte) error { return logstore.Append(l, k, lines) }

// ListLogs returns up to limit commands in the tree of a supervisor that have a log.
func ListLogs(l *Logs, n sup.Name, limit int) []sup.Key { return logstore.List(l, n, limit) }
