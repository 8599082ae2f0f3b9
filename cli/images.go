package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/eventline"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) images() *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: "List container images, their users and the nodes that have them", Args: takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return displayList(cmd.Context(), c, (*api.Client).Images, "images", c.printImages)
		},
	}
	c.addClientFlags(list)
	return group("images", "List the images that containers run", list)
}

func (c *command) printImages(all []supervisor.ImageInfo) error {
	rows := [][]string{{"IMAGE", "NODES", "USED BY", "DETAIL"}}
	for _, i := range all {
		rows = append(rows, []string{i.Image.Short(), fmt.Sprint(len(i.Nodes)), strings.Join(i.Users, ", "), pullStatus(i)})
	}
	return table(c.Out, rows)
}

func pullStatus(i supervisor.ImageInfo) string {
	var parts []string
	if len(i.Pulling) > 3 {
		parts = append(parts, fmt.Sprintf("pulling on %d nodes", len(i.Pulling)))
	} else if len(i.Pulling) > 0 {
		parts = append(parts, "pulling on "+strings.Trim(fmt.Sprint(i.Pulling), "[]"))
	}
	if len(i.Failures) > 0 {
		parts = append(parts, fmt.Sprintf("failed on %s; %s: %s", textutil.Count(len(i.Failures), "node", "nodes"), i.Failures[0].Node, i.Failures[0].Reason))
	}
	return strings.Join(parts, "; ")
}

// showPulls reports the pulls in progress until stop is called, if a request's body has an image.
func (c *command) showPulls(ctx context.Context, body []byte) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		shown := map[supervisor.Image]string{}
		for poll.Sleep(ctx, time.Second) && ctx.Err() == nil && !c.isJSON() && bytes.Contains(body, []byte(`"image"`)) {
			all, _ := fetch(ctx, c, (*api.Client).Images) // the request reports errors
			for _, i := range all {
				line := fmt.Sprintf("image %s: %s%s", i.Image.Short(), pullStatus(i), when(len(i.Nodes) > 0, fmt.Sprintf(", done on %d", len(i.Nodes))))
				if len(i.Pulling) > 0 && line != shown[i.Image] {
					shown[i.Image] = line
					fmt.Fprintln(c.Err, eventline.Printable(line))
				}
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// imagePath tells a local archive from a reference.
var imagePath = regexp.MustCompile(`^\.{0,2}/|^[^:@]*\.(tar|tar\.gz|tgz|tar\.zst|tzst)$`)

// image resolves the field image of a command if it is a path.
func (u *uploads) image(command map[string]json.RawMessage) error {
	var path string
	if json.Unmarshal(command["image"], &path) != nil || !imagePath.MatchString(path) {
		return nil
	}
	digest, err := u.resolve(path, "", bundle.Open)
	if err != nil {
		return fmt.Errorf("image: %w", err)
	}
	command["image"], err = json.Marshal(digest)
	return err
}

// imageOf returns the image of a container, or "".
func imageOf(ch supervisor.ChildInfo) supervisor.Image {
	for _, source := range (supervisor.ChildSpec{Behavior: ch.Behavior, Args: ch.Args}).Images() {
		return source.Image
	}
	return ""
}
