package leader

import (
	"container/heap"

	sup "github.com/supnode/supnode/supervisor"
)

// timerHeap holds at most one time per child. The zero value is empty.
type timerHeap struct {
	queue timerQueue
	byKey map[sup.Key]*childTimer
}

type childTimer struct {
	key   sup.Key
	at    int64
	index int
}

func (h *timerHeap) len() int { return len(h.queue) }

// first returns the earliest timer, or never.
func (h *timerHeap) first() (sup.Key, int64) {
	if len(h.queue) == 0 {
		return sup.Key{}, never
	}
	return h.queue[0].key, h.queue[0].at
}

func (h *timerHeap) set(k sup.Key, at int64) {
	if h.byKey == nil {
		h.byKey = map[sup.Key]*childTimer{}
	}
	h.remove(k)
	h.byKey[k] = &childTimer{key: k, at: at, index: len(h.queue)}
	heap.Push(&h.queue, h.byKey[k])
}

// setEarlier is like set, but keeps an earlier time.
func (h *timerHeap) setEarlier(k sup.Key, at int64) {
	if t := h.byKey[k]; t == nil || at < t.at {
		h.set(k, at)
	}
}

func (h *timerHeap) remove(k sup.Key) {
	if t := h.byKey[k]; t != nil {
		heap.Remove(&h.queue, t.index)
		delete(h.byKey, k)
	}
}

// timerQueue implements heap.Interface.
type timerQueue []*childTimer

func (q timerQueue) Len() int           { return len(q) }
func (q timerQueue) Less(i, j int) bool { return q[i].at < q[j].at }
func (q *timerQueue) Push(t any)        { *q = append(*q, t.(*childTimer)) }

func (q timerQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *timerQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
