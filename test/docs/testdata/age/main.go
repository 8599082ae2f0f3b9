// Age gives certificates the dates that they would have years later, and keeps their keys and lifetimes.
//
// Usage: age DIR LEFT FILE...
//
// DIR holds the CA that signs them, and LEFT is the time until they expire, which may be negative.
package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/supnode/supnode/rpc"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	dir, end := os.Args[1], time.Now().Add(must(time.ParseDuration(os.Args[2])))
	ca := must(tls.LoadX509KeyPair(filepath.Join(dir, rpc.CAFile), filepath.Join(dir, rpc.CAKeyFile)))
	for _, path := range os.Args[3:] {
		block, _ := pem.Decode(must(os.ReadFile(path)))
		c := must(x509.ParseCertificate(block.Bytes))
		lifetime := rpc.DefaultNodeValidity
		if c.IsCA {
			lifetime = rpc.DefaultCAValidity
		}
		c.NotBefore, c.NotAfter = end.Add(-lifetime), end
		block.Bytes = must(x509.CreateCertificate(rand.Reader, c, ca.Leaf, c.PublicKey, ca.PrivateKey))
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o644); err != nil {
			log.Fatal(err)
		}
	}
}
