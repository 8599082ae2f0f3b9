//go:build integration

package deploys

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/supnode/supnode/test/harness"
)

// djangoProject serves its version and the number of migrations that its database has.
var djangoProject = map[string]string{
	"manage.py":                   "from django.core import management\nmanagement.execute_from_command_line()",
	"shop/__init__.py":            "",
	"shop/migrations/__init__.py": "",
	"shop/wsgi.py":                "from django.core import wsgi\napplication = wsgi.get_wsgi_application()",
	"shop/settings.py": `import os
SECRET_KEY, ALLOWED_HOSTS, ROOT_URLCONF, INSTALLED_APPS = "test", [".test"], "shop.urls", ["shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "/state/" + os.environ["SUPNODE_SUPERVISOR"]}}`,
	"shop/urls.py": `from django import db, http, urls
def page(request):
    count = db.connection.cursor().execute("select count(*) from django_migrations").fetchone()[0]
    return http.HttpResponse(f"{open('/www/index.html').read()} schema {count}")
urlpatterns = [urls.re_path("", page)]`,
}

const djangoMigration = `import time
from django.db import migrations
class Migration(migrations.Migration):
    dependencies = [%s]
    operations = [migrations.RunPython(lambda *_: time.sleep(%f))]`

const migratesInEntrypoint = `services:
  web:
    image: registry.example.com/shop/web:2.1
    command: sh -c "python3 manage.py migrate && exec gunicorn --bind :8000 shop.wsgi"
    x-supnode: {route: {hosts: [shop.example.com], port: 8000}}`

func TestGuideMigratesDjango(t *testing.T) {
	if exec.Command("/usr/bin/python3", "-c", "import django, gunicorn").Run() != nil {
		t.Skip("needs python3-django and gunicorn")
	}
	s := enterSandbox(t)
	if s == nil {
		return
	}
	for name, text := range djangoProject {
		s.Write("root/"+name, text)
	}
	s.Run("ln -s usr/lib usr/lib64 root/; mkdir root/tmp")
	const settings = "--change 'ENV DJANGO_SETTINGS_MODULE=shop.settings' --change 'STOPSIGNAL SIGTERM'"
	s.Write("root/shop/migrations/first.py", fmt.Sprintf(djangoMigration, "", 0.0))
	s.Push("v1", "shop/web:1", settings)
	s.Write("root/shop/migrations/second.py", fmt.Sprintf(djangoMigration, `("shop", "first")`, django.Seconds()))
	s.Push("v2", "shop/web:2", settings)
	h := startHost(s, "/usr:/usr:ro")

	guide, err := os.ReadFile("../../docs/guides/deployments.md")
	s.Must(err)
	_, section, _ := strings.Cut(string(guide), "## Run a database migration")
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(section, 2)
	var apps sync.WaitGroup
	for name, text := range map[string]string{"manifest": blocks[0][1], "compose": blocks[1][1], "entrypoint": migratesInEntrypoint} {
		apps.Go(func() {
			for _, tag := range []string{"1", "2"} {
				local := strings.NewReplacer("name: shop", "name: "+name, "shop.example.com", name+".test",
					"registry.example.com", harness.Registry, ":2.1", ":"+tag)
				out, err := h.Try(fmt.Sprintf("supnode apply %s; curl -sk --noproxy '*' --connect-to ::127.0.0.1:8443 https://%s.test",
					h.Write(name+"/app.yaml", local.Replace(text)), name))
				t.Log(out)
				if want := "v" + tag + " schema " + tag; err != nil || !strings.HasSuffix(out, want) {
					t.Errorf("%s does not serve %q: %v", name, want, err)
				}
			}
		})
	}
	apps.Wait()
}
