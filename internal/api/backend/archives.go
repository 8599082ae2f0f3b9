package backend

import "time"

// MaxArchivePause is how long the source of a volume's import, or the reader of its export, may pause. It is often
// a pipe to a program that first has other work to do. TCP keepalive notices a lost client much earlier.
const MaxArchivePause = time.Hour
