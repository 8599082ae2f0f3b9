// Command bomber is a supnode with two behaviors: steady does nothing, and bomb crashes its node
// shortly after it starts.
package main

import (
	"context"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
)

type args struct {
	After  string `json:"after"`
	Memory bool   `json:"memory"` // exhaust memory instead of panicking
	Deaf   bool   `json:"deaf"`   // never return, so that the process exits when its lease expires
}

func bomb() actor.Behavior {
	return actor.New("bomb", func(c *actor.Context, a args) (struct{}, error) {
		if a.Deaf {
			c.Go(func(context.Context) error { select {} })
			return struct{}{}, nil
		}
		after, err := time.ParseDuration(a.After)
		if err != nil {
			return struct{}{}, err
		}
		go func() {
			time.Sleep(after)
			for a.Memory {
				hoard = append(hoard, make([]byte, 1<<20))
				last := hoard[len(hoard)-1]
				for i := 0; i < len(last); i += 4096 {
					last[i] = 1
				}
			}
			panic("boom")
		}()
		return struct{}{}, nil
	})
}

var hoard [][]byte

func main() {
	supnode.Main(bomb(), actor.New("steady", func(*actor.Context, struct{}) (struct{}, error) { return struct{}{}, nil }))
}
