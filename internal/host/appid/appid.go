// Package appid derives the user ID of an app's account from the app's name, so that it is the same on every host
// and in every cluster. The script setup-accounts repeats the formula.
package appid

import (
	"crypto/sha256"
	"encoding/binary"
)

// The range lies above the IDs that systemd gives to containers and SSSD to domains, and below 2³¹.
const (
	bits = 27
	// First and Last are the lowest and the highest ID.
	First uint32 = 2_010_000_000
	Last         = First + 1<<bits - 1
)

// Of returns the user and group ID of an app. Beside 1,000 apps, one new name in 134,000 collides.
func Of(app string) uint32 {
	sum := sha256.Sum256([]byte(app))
	return First + binary.BigEndian.Uint32(sum[:])>>(32-bits)
}
