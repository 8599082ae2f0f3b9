package cli_test

import "testing"

func TestRevertNamesUsersThatHaveStopped(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.putSecret("db", "one")
	const (
		intensity = "restart_intensity: {max_restarts: 0, exceeded: stop}"
		web       = `{id: web, command: /bin/sleep, args: ["1000"], secrets: {PW: db}}`
	)
	s.run(0, "apply", "--watch=0", s.write("shop.yaml", "{name: shop, "+intensity+", children: ["+web+"]}"))
	s.run(0, "apply", "--watch=0", s.write("site.yaml",
		"{name: site, children: [{id: tier, restart: transient, supervisor: {"+intensity+", children: ["+web+"]}}]}"))
	for _, name := range []string{"shop", "site/tier"} {
		s.run(0, "children", "signal", name, "web", "KILL")
		s.eventuallyPrints("sup show "+name, "max_restarts_exceeded")
	}

	s.putSecret("db", "two")
	s.prints(1, "secrets revert db --restart", "secret db reverted", "supnode restart shop", "supnode restart site/tier")
	s.run(0, "sup", "resume", "shop")
	s.run(0, "children", "restart", "site/tier")
	s.putSecret("db", "two")
	s.prints(0, "secrets revert db --restart --watch 0", "shop: 1 restarted", "site: 1 restarted")
}
