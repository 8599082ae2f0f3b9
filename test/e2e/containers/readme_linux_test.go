package containers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
)

// writeExampleCertificate writes a certificate for *.example.com with its key, and returns a client that
// trusts it and sends every request to addr.
func (s *sandbox) writeExampleCertificate(name, addr string) *http.Client {
	source := httptest.NewTLSServer(nil)
	defer source.Close()
	key, err := x509.MarshalPKCS8PrivateKey(source.TLS.Certificates[0].PrivateKey)
	s.must(err)
	s.write(name, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: source.Certificate().Raw}))+
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	roots := x509.NewCertPool()
	roots.AddCert(source.Certificate())
	return &http.Client{Timeout: client.Timeout, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
	}}
}

// The manifests of the README and the guides run with images that are made from busybox. The database is a
// web server that keeps its password in the volume.
func TestContainerExamples(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	readme, err := os.ReadFile("../../../README.md")
	s.must(err)
	_, manifest, _ := strings.Cut(string(readme), "## Add a database and HTTPS")
	_, manifest, _ = strings.Cut(manifest, "```yaml\n")
	manifest, _, _ = strings.Cut(manifest, "```")
	s.must(lacks(manifest, "route: shop.example.com"))
	local := strings.NewReplacer("postgres:17", registry+"/shop/postgres:17", "nginx:1.27", registry+"/shop/web:2.1", "registry.example.com", registry,
		"route: shop.example.com", "route: {hosts: [shop.example.com], tls: shop-cert}")
	s.write("shop.yaml", local.Replace(manifest))
	for _, guide := range []string{"containers", "names", "volumes"} {
		s.write(guide+".yaml", local.Replace(s.guideBlock(guide, "name: shop")))
	}
	s.write("nginx.yaml", "name: nginx\nchildren:\n- id: web"+strings.ReplaceAll("\n"+local.Replace(s.guideBlock("containers", "image: nginx")), "\n", "\n  "))
	s.write("site/index.html", "the site")
	s.write("nginx.conf", "the config")

	s.write("root/www/health", "")
	s.write("root/www/healthz", "")
	s.write("root/usr/bin/pg_isready", "#!/bin/sh\nexec wget -qO /dev/null $2:5432/password\n")
	s.write("root/www/cgi-bin/login", cgi(`test "$(wget -qO- db:5432/password)" = "$DB_PASSWORD" && echo "accepted $DB_PASSWORD"`))
	s.push("web", "shop/web:2.1", "")
	s.write("root/database", `#!/bin/sh -e
cd /var/lib/postgresql/data
echo "$POSTGRES_PASSWORD" > password
exec httpd -f -p 5432
`)
	s.push("db", "shop/postgres:17", `--change 'VOLUME /var/lib/postgresql/data' --change 'CMD ["/database"]'`)

	s.config = func(string) string { return "routes: {http: '127.0.0.1:8081', https: '127.0.0.1:8441'}\n" }
	s.allow = []string{"/usr/bin/redis-*"}
	browser := s.writeExampleCertificate("shop.pem", "127.0.0.1:8441")
	h := s.startHosts(1, steadyLease)
	h.cli("printf p4ss | supnode secrets put shop-db; supnode secrets put shop-cert < shop.pem; supnode apply --watch 0 shop.yaml")
	await.Nil(t, "the route to reach the database", func() error {
		res, err := browser.Get("https://shop.example.com/cgi-bin/login")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body) // a part of it fails below
		return lacks(string(body), "accepted p4ss")
	})
	s.contains(h.cli("supnode volumes list"), "shop/pgdata", "shop/db")

	const replace = "supnode stop --now shop; supnode apply --watch 0 "
	h.cli(replace + "names.yaml")
	h.awaitOutput("busybox wget -qO- 127.0.0.1:8080/cgi-bin/login", "accepted p4ss")
	h.cli(replace + "containers.yaml")
	h.awaitOutput("busybox wget -qO- 127.0.0.1:8080", "web")
	h.cli("supnode apply --watch 0 nginx.yaml")
	s.contains(h.cli("supnode exec nginx/web -- cat /usr/share/nginx/html/index.html /etc/nginx/nginx.conf"), "the site", "the config")
	if _, err := os.Stat("/usr/bin/redis-server"); err != nil {
		t.Skip("the volumes guide needs redis-server")
	}
	h.cli(replace + "volumes.yaml")
	h.awaitOutput("redis-cli config get dir", "/shop/redis/")
}
