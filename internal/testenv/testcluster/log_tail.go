package testcluster

import (
	"bytes"
	"os"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/supervisor"
)

// keptLog is how much of a node's log is retained, in bytes.
const keptLog = 64 << 10

// logTail retains the end of a node's log.
type logTail struct {
	mu   sync.Mutex // guards text
	text []byte
}

func (s *logTail) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.text = append(s.text, b...); len(s.text) > 2*keptLog {
		s.text = append([]byte(nil), s.text[len(s.text)-keptLog:]...)
	}
	return len(b), nil
}

func (s *logTail) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := s.text
	if cut := len(text) - keptLog; cut > 0 {
		text = text[cut+1+bytes.IndexByte(text[cut:], '\n'):]
	}
	return string(text)
}

// logger returns a node's default logger.
func (c *Cluster) logger(name supervisor.NodeName) hclog.Logger {
	if os.Getenv("SUPNODE_TEST_LOG") != "" {
		return hclog.New(&hclog.LoggerOptions{Name: string(name), Level: hclog.Debug})
	}
	s := &logTail{}
	c.logTail[name] = s
	return hclog.New(&hclog.LoggerOptions{Name: string(name), Output: s})
}
