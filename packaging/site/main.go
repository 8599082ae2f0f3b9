// Command site builds the manual as a static site with search. It needs mdBook 0.5, and no network:
//
//	go run -C packaging ./site
//
// The pages are those that docs/README.md lists, in its order, and the generated references. The build fails if a link or an anchor is
// broken, or if a page would load anything from another host.
package main

import (
	"embed"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
)

//go:embed book.toml manual.css
var settings embed.FS

func main() {
	log.SetFlags(0)
	root := flag.String("root", "..", "the `directory` of the repository")
	out := flag.String("o", "../dist/site", "the `directory` of the site, whose contents are replaced")
	flag.Parse()
	if err := build(*root, *out); err != nil {
		log.Fatal("cannot build the site: ", err)
	}
}

func build(root, out string) error {
	if _, err := exec.LookPath("mdbook"); err != nil {
		return fmt.Errorf("%w; install the package mdbook from conda-forge", err)
	}
	out, err := filepath.Abs(out)
	if err != nil {
		return err
	}
	book, err := os.MkdirTemp("", "manual")
	if err != nil {
		return err
	}
	defer os.RemoveAll(book)
	if err := os.CopyFS(book, settings); err != nil {
		return err
	}
	if err := writeSources(os.DirFS(root), filepath.Join(book, "src")); err != nil {
		return err
	}
	mdbook := exec.Command("mdbook", "build", "--dest-dir", out, book)
	if printed, err := mdbook.CombinedOutput(); err != nil {
		return fmt.Errorf("mdbook: %w\n%s", err, printed)
	}
	if err := checkLinks(os.DirFS(out)); err != nil {
		return err
	}
	fmt.Println("Open", filepath.Join(out, "index.html"))
	return nil
}
