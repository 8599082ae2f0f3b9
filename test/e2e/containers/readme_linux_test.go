//go:build integration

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
	"github.com/supnode/supnode/test/harness"
)

// writeExampleCertificate writes a certificate for *.example.com with its key, and returns a client that
// trusts it and sends every request to addr.
func (s *sandbox) writeExampleCertificate(name, addr string) *http.Client {
	source := httptest.NewTLSServer(nil)
	defer source.Close()
	key, err := x509.MarshalPKCS8PrivateKey(source.TLS.Certificates[0].PrivateKey)
	s.Must(err)
	s.Write(name, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: source.Certificate().Raw}))+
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

// readmeManifest returns the README's shop.yaml.
func (s *sandbox) readmeManifest() string {
	readme, err := os.ReadFile("../../../README.md")
	s.Must(err)
	_, manifest, _ := strings.Cut(string(readme), "## Deploy an app in five commands")
	_, manifest, _ = strings.Cut(manifest, "```yaml\n")
	manifest, _, _ = strings.Cut(manifest, "```")
	s.Must(harness.Lacks(manifest, "route: shop.example.com"))
	return manifest
}

// The manifests of the README and the guides run with images that are made from busybox. The database is a
// web server that keeps its password in the volume.
func TestContainerExamples(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	manifest := s.readmeManifest()
	local := strings.NewReplacer("postgres:17", registry+"/shop/postgres:17", "nginx:1.27", registry+"/shop/web:2.1", "registry.example.com", registry,
		"route: shop.example.com", "route: {hosts: [shop.example.com], tls: shop-cert}")
	s.Write("shop.yaml", local.Replace(manifest))
	for _, guide := range []string{"containers", "names", "volumes"} {
		s.Write(guide+".yaml", local.Replace(s.guideBlock(guide, "name: shop")))
	}
	s.Write("nginx.yaml", "name: nginx\nchildren:\n- id: web"+strings.ReplaceAll("\n"+local.Replace(s.guideBlock("containers", "image: nginx")), "\n", "\n  "))
	s.Write("site/index.html", "the site")
	s.Write("nginx.conf", "the config")

	s.Write("root/www/health", "")
	s.Write("root/www/healthz", "")
	s.Write("root/usr/bin/pg_isready", "#!/bin/sh\nexec wget -qO /dev/null $2:5432/password\n")
	s.Write("root/www/cgi-bin/login", cgi(`test "$(wget -qO- db:5432/password)" = "$DB_PASSWORD" && echo "accepted $DB_PASSWORD"`))
	s.Push("web", "shop/web:2.1", "")
	s.Write("root/database", `#!/bin/sh -e
cd /var/lib/postgresql/data
echo "$POSTGRES_PASSWORD" > password
exec httpd -f -p 5432
`)
	s.Push("db", "shop/postgres:17", `--change 'VOLUME /var/lib/postgresql/data' --change 'CMD ["/database"]'`)

	browser := s.writeExampleCertificate("shop.pem", "127.0.0.1:8441")
	h := &hosts{s.StartHosts(harness.Config{
		Nodes: 1, Allow: []string{"/usr/bin/redis-*"}, Settings: "routes: {http: '127.0.0.1:8081', https: '127.0.0.1:8441'}",
	})}
	h.Run("printf p4ss | supnode secrets put shop-db; supnode secrets put shop-cert < shop.pem; supnode apply --watch 0 shop.yaml")
	await.Nil(t, "the route to reach the database", func() error {
		res, err := browser.Get("https://shop.example.com/cgi-bin/login")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body) // a part of it fails below
		return harness.Lacks(string(body), "accepted p4ss")
	})
	s.Contains(h.Run("supnode volumes list"), "shop/pgdata", "shop/db")

	const replace = "supnode stop --now shop; supnode apply --watch 0 "
	h.Run(replace + "names.yaml")
	h.Await("busybox wget -qO- 127.0.0.1:8080/cgi-bin/login", "accepted p4ss")
	h.Run("supnode stop --now shop; mv containers.yaml shop.yaml; "+s.guideBlock("containers", "supnode apply"), "shop: applied shop.yaml")
	h.Await("busybox wget -qO- 127.0.0.1:8080", "web")
	h.Run("supnode apply --watch 0 nginx.yaml")
	s.Contains(h.Run("supnode exec nginx/web -- cat /usr/share/nginx/html/index.html /etc/nginx/nginx.conf"), "the site", "the config")
	if _, err := os.Stat("/usr/bin/redis-server"); err != nil {
		t.Skip("the volumes guide needs redis-server")
	}
	h.Run("printf s3same | supnode secrets put shop-redis; " + replace + "volumes.yaml")
	h.Await("REDISCLI_AUTH=s3same redis-cli config get dir", "/shop/redis/")
	h.Await("redis-cli config get dir || true", "NOAUTH")
}
