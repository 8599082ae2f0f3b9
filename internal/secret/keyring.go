package secret

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

const (
	keySize = 32
	// maxKeys and maxKeyFile bound a key file.
	maxKeys, maxKeyFile = 16, 64 << 10
)

// Key encrypts values with AES-256-GCM.
type Key struct {
	// ID identifies the key without revealing it.
	ID   string
	aead cipher.AEAD
	mac  []byte
}

// newKey derives independent keys for each purpose. With these sizes, no step can fail.
func newKey(material []byte) *Key {
	derive := func(purpose string) []byte {
		key, _ := hkdf.Key(sha256.New, material, nil, "supnode secrets "+purpose, keySize)
		return key
	}
	block, _ := aes.NewCipher(derive("encryption"))
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return &Key{ID: hex.EncodeToString(derive("id")[:6]), aead: aead, mac: derive("hash")}
}

// Encrypt returns the ciphertext of a value, which is valid only under the secret's name.
func (k *Key) Encrypt(name string, value []byte) []byte {
	return k.aead.Seal(nil, nil, value, []byte(name))
}

// Decrypt reverses Encrypt.
func (k *Key) Decrypt(name string, ciphertext []byte) ([]byte, error) {
	return k.aead.Open(nil, nil, ciphertext, []byte(name))
}

// Hash returns a hash of data that cannot be used to test guesses without the key.
func (k *Key) Hash(data []byte) []byte {
	h := hmac.New(sha256.New, k.mac)
	h.Write(data)
	return h.Sum(nil)
}

// Keyring holds the keys of a key file, in order.
type Keyring []*Key

// Get returns the key with an ID, or nil.
func (r Keyring) Get(id string) *Key {
	if i := slices.IndexFunc(r, func(k *Key) bool { return k.ID == id }); i >= 0 {
		return r[i]
	}
	return nil
}

// IDs returns the IDs of the keys.
func (r Keyring) IDs() (ids []string) {
	for _, k := range r {
		ids = append(ids, k.ID)
	}
	return ids
}

// ReadKeyring reads a key file.
func ReadKeyring(path string) (Keyring, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxKeyFile+1))
	if err != nil {
		return nil, err
	}
	r, err := ParseKeyring(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// ParseKeyring parses one base64 key per line. It skips empty lines and comments. Errors never
// quote the input.
func ParseKeyring(text string) (r Keyring, err error) {
	const remedy = "create one with: head -c 32 /dev/urandom | base64"
	if len(text) > maxKeyFile {
		return nil, fmt.Errorf("a key file is limited to %d bytes", maxKeyFile)
	}
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		material, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(material) != keySize {
			return nil, fmt.Errorf("line %d is not a key of %d bytes in base64; %s", i+1, keySize, remedy)
		}
		if r = append(r, newKey(material)); len(r) > maxKeys {
			return nil, fmt.Errorf("a key file is limited to %d keys; remove those that are no longer in use", maxKeys)
		}
	}
	if len(r) == 0 {
		return nil, errors.New("the file has no key; " + remedy)
	}
	return r, nil
}
