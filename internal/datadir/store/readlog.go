package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/hashicorp/raft"
)

// Entry is a log entry as returned by ReadLog.
type Entry struct {
	Index, Term uint64
	Kind        string   // command, noop, configuration, …
	Data        []byte   // of a command, in its envelope (fsm.Decode)
	Servers     []string // of a configuration
}

// MaxRead bounds the entries of one ReadLog.
const MaxRead = 100_000

// ReadLog returns up to limit entries starting at index from, or the newest ones if from is 0. It
// reads a consistent copy, so it works while the server is running.
func ReadLog(dir string, from uint64, limit int) ([]Entry, error) {
	if limit < 1 || limit > MaxRead {
		return nil, fmt.Errorf("cannot read %d entries: the limit must be between 1 and %d", limit, MaxRead)
	}
	path := Path(dir)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no Raft log %s: specify the node.data_dir of a server; agents have no log", path)
	}
	log, err := openFile(path, OpenCopy)
	if err != nil {
		return nil, fmt.Errorf("read a copy of %s: %w", path, err)
	}
	defer log.Close()
	first, err1 := log.FirstIndex()
	last, err2 := log.LastIndex()
	if err := errors.Join(err1, err2); err != nil || last == 0 {
		return nil, err
	}
	if from == 0 && last >= uint64(limit) {
		from = last - uint64(limit) + 1
	}
	var out []Entry
	for index := max(from, first); index <= last && len(out) < limit; index++ {
		var entry raft.Log
		err := log.GetLog(index, &entry)
		if errors.Is(err, raft.ErrLogNotFound) { // replaced by a snapshot
			if index, err = afterGap(log, index, last); err == nil {
				err = log.GetLog(index, &entry)
			}
		}
		if err != nil {
			return out, fmt.Errorf("read entry %d of %s: %w", index, path, err)
		}
		e := Entry{Index: index, Term: entry.Term, Kind: strings.ToLower(strings.TrimPrefix(entry.Type.String(), "Log"))}
		switch entry.Type {
		case raft.LogCommand:
			e.Data = entry.Data
		case raft.LogConfiguration:
			for _, s := range raft.DecodeConfiguration(entry.Data).Servers {
				e.Servers = append(e.Servers, string(s.ID))
			}
		}
		out = append(out, e)
	}
	return out, nil
}
