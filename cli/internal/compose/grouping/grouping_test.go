package grouping

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/cli/internal/compose"
)

func TestFilesMergeUnlessTheyBeginAProject(t *testing.T) {
	const whole, partial, separate = "services: {db: {image: x}}", "services: {db: {user: u}}", -1
	t.Chdir(t.TempDir())
	write := func(name, text string) compose.File {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
		return compose.File{Name: name, Content: []byte(text)}
	}
	firsts := []compose.File{write("wiki/wiki.yml", whole), write("shop/prod.yml", whole)}
	write("standard/compose.yaml", whole)
	write("other/shop/compose.yml", whole)
	write("named/.env", "COMPOSE_PROJECT_NAME=blog")
	failure := errors.New("no leader")
	deployed := func(name string, _ []string) (bool, error) {
		if name == "unknown" {
			return false, failure
		}
		return name == "running" || name == "shop", nil
	}
	for _, c := range []struct {
		name, text string
		want       int
	}{
		{"blog/prod.yml", whole, separate},
		{"shop/blog/prod.yml", whole, separate},
		{"blog/prod.yml", "include: [a.yml]", separate},
		{"standard/live.yml", whole, separate},
		{"other/shop/live.yml", whole, separate},
		{"named/live.yml", whole, separate},
		{"running/live.yml", whole, separate},
		{"blog/live.yml", "name: blog\n" + whole, separate},
		{"blog/prod.yml", partial, 1},
		{"running/live.yml", partial, 1},
		{"deploy/prod.yml", "name: live\nx-supnode: {}", 1},
		{"deploy/live.yml", whole, 1},
		{"deploy/shop/live.yml", whole, 1},
		{"wiki/prod.yml", whole, 0},
		{"wiki/deploy/live.yml", whole, 0},
	} {
		if got, err := Overrides(write(c.name, c.text), firsts, deployed); got != c.want || err != nil {
			t.Errorf("%+v: got %d, %v", c, got, err)
		}
	}
	if _, err := Overrides(write("unknown/live.yml", whole), firsts, deployed); err != failure {
		t.Errorf("without an answer from the cluster, got %v", err)
	}
}
