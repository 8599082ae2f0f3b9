package cli_test

import "testing"

func TestEveryWayToStartCommandWarnsAboutHandoff(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	const child = `{id: box, command: /bin/sh, args: [-c, "sleep 1000; docker run nginx; exec app"]}`
	manifest := s.write("shop.yaml", "{name: shop, children: ["+child+"]}")
	s.prints(0, "apply "+s.write("pool.yaml", "name: pool"))
	for _, line := range []string{
		"apply --dry-run " + manifest,
		"apply --watch 0 " + manifest,
		"children start pool " + s.write("box.yaml", child),
		"children start pool --id flags --restart temporary -- /bin/sh -c true docker run",
		"run job --wait -- /bin/sh -c true docker run",
	} {
		s.prints(0, line, "warning: ", "hands its work to the Docker daemon")
	}
}
