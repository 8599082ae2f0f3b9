// Package register is an implementation detail: a resource protected by fencing tokens. For each
// child, it rejects writes from incarnations lower than the highest it has seen. It can delay a node's
// writes until after their sender has died.
package register
