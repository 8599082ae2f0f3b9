package process

import (
	"os"
	"testing"
)

// Listener returns a command line that listens at the port in its last word, ${PORT}, and never answers. A
// child with a route must listen to become ready. It skips the test without Perl.
func Listener(t testing.TB) []string {
	const perl = "/usr/bin/perl"
	if _, err := os.Stat(perl); err != nil {
		t.Skip("perl is not installed")
	}
	return []string{perl, "-MIO::Socket::INET", "-e",
		`sleep for IO::Socket::INET->new(LocalAddr => "127.0.0.1:" . shift(), Listen => 128, ReuseAddr => 1) // die`, "${PORT}"}
}
