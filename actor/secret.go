package actor

import (
	"slices"
	"sync"

	"github.com/supnode/supnode/internal/secret"
)

// Secret returns the value that a secret had when this incarnation started, byte for byte. name is
// a key of the child spec's secrets, like the variable that a command would read:
//
//	secrets: {DB_PASSWORD: shop-db}
//
// ok is false if the spec has no such key.
func (c *Context) Secret(name string) (value []byte, ok bool) {
	value, ok = c.cell.secrets()[name]
	return slices.Clone(value), ok
}

func (c *cell) secrets() map[string][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.more == nil {
		return nil
	}
	return c.more.secrets
}

// mask hides the actor's secrets in the text of an error or panic. mu must not be held.
func (c *cell) mask(text string) string {
	secrets := c.secrets()
	if text == "" || len(secrets) == 0 {
		return text
	}
	c.mu.Lock()
	if c.more.mask == nil {
		c.more.mask = sync.OnceValue(func() secret.Mask { return maskOf(secrets) })
	}
	mask := c.more.mask
	c.mu.Unlock()
	return mask().Apply(text)
}

func maskOf(secrets map[string][]byte) (m secret.Mask) {
	for name, value := range secrets {
		m.Add(value)
		m.AddCredentials(secret.Find(name, string(value)))
	}
	return m
}
