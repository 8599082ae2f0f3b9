// Package pemfile reads PEM text as users save it and join it with cat. Package encoding/pem skips a block
// in silence if a byte order mark or the end of the previous block precedes it on its line.
package pemfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"regexp"
)

var (
	joinedEnd = regexp.MustCompile(`(-----END [A-Z0-9 ]+-----)([^\r\n])`)
	boundary  = regexp.MustCompile(`(?m)^[^#\n]*?-----(BEGIN|END) `) // a block may be commented out
)

// Normalize removes byte order marks, and restores the line break that a file lacked at its end.
func Normalize(text []byte) []byte {
	text = bytes.ReplaceAll(text, []byte("\ufeff"), nil)
	return joinedEnd.ReplaceAll(text, []byte("$1\n$2"))
}

// Read returns the normalized text of a file.
func Read(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	return Normalize(text), err
}

// LoadKeyPair is tls.LoadX509KeyPair for normalized text.
func LoadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// Check returns an error if a reader would skip a part of text. The error quotes none of it.
func Check(text []byte) error {
	text = Normalize(text)
	if bytes.IndexByte(text, 0) >= 0 {
		return errors.New("it contains a NUL byte, as a file in UTF-16 or DER does; save each file as PEM in UTF-8")
	}
	blocks := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		blocks++
		if block.Type != "CERTIFICATE" {
			continue
		}
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return fmt.Errorf("its PEM block %d is not a valid certificate; copy that file again", blocks)
		}
	}
	if len(boundary.FindAllIndex(text, -1)) != 2*blocks {
		return errors.New("one of its PEM blocks is incomplete or damaged; copy the files again, each from -----BEGIN to -----END")
	}
	return nil
}
