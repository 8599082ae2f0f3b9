package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/admission/preflight"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxImages bounds the distinct images of a manifest.
	maxImages = 200
	// maxReported bounds the images that the leader remembers of one node.
	maxReported = 4096
	// livenessInterval is how often the leader checks that a node which is pulling still has its lease.
	livenessInterval = time.Second
)

// Leader is the part of the service that runs on the leader.
type Leader struct {
	*reports
	local  *Service
	server service.Server
}

// reports is what a leader remembers between calls.
type reports struct {
	usesMu sync.Mutex // guards the next three fields
	held   []heldImage
	uses   map[sup.ImageSource]*fsm.BundleUse
	usesAt time.Time

	mu       sync.Mutex                     // guards the fields below; its holder must not begin a view
	reported map[sup.NodeName]podman.Status // replaced as a whole, never modified
	waiting  map[*waitingPull]bool
	configs  map[sup.Image]podman.Image // of recent pulls, by key
}

// waitingPull is a pull for which a request waits.
type waitingPull struct {
	node  sup.NodeName
	image sup.Image
}

// heldImage is an image that no spec names yet, but that a request in progress has had pulled.
type heldImage struct {
	key     sup.Image
	request context.Context
	expires time.Time
}

// hold keeps nodes from removing an image to make room for another one, until the request of ctx has ended.
func (l *Leader) hold(ctx context.Context, image sup.Image) {
	l.usesMu.Lock()
	defer l.usesMu.Unlock()
	l.held = append(l.held[max(0, len(l.held)-maxReported):], heldImage{podman.Key(image), ctx, time.Now().Add(podman.PullTimeout)})
	l.usesAt = time.Time{} // a node that runs out of space needs a current plan
}

// heldImages must be called before currentUses, which has an image by the time that it is no longer held.
func (l *Leader) heldImages() (keys []sup.Image) {
	l.usesMu.Lock()
	defer l.usesMu.Unlock()
	before := len(l.held)
	l.held = slices.DeleteFunc(l.held, func(h heldImage) bool { return h.request.Err() != nil || time.Now().After(h.expires) })
	if len(l.held) < before {
		l.usesAt = time.Time{}
	}
	for _, h := range l.held {
		keys = append(keys, h.key)
	}
	return keys
}

// Leader returns the service's part on a server.
func (s *Service) Leader(server service.Server) *Leader { return &Leader{&s.reports, s, server} }

// Pin returns a manifest with the current digest added to every image that has only a tag. It fails
// unless some node can pull each image.
func (l *Leader) Pin(ctx context.Context, spec sup.Spec) (sup.Spec, *sup.Problem) {
	sources := spec.Images()
	if len(sources) == 0 {
		return spec, nil
	} else if len(sources) > maxImages {
		return spec, sup.InvalidSpec([]sup.FieldError{
			{Location: "image", Message: fmt.Sprintf("too many images: %d (the limit is %d)", len(sources), maxImages)},
		})
	}
	var eligible map[sup.ImageSource][]*fsm.Node
	var all []*fsm.Node
	var current map[sup.Image]sup.Image
	l.server.View(func(s *fsm.State) {
		current = recordedPins(s, fsm.TopLevel(spec.Name))
		eligible = nodesByImage(s.Starts(&spec, spec.Creation(), preflight.MaxChildren))
		all = slices.DeleteFunc(slices.Collect(s.Nodes()), func(n *fsm.Node) bool { return !n.Live() })
		sources = slices.DeleteFunc(sources, func(source sup.ImageSource) bool { // Apply refuses these
			return source.Image.Bundle() != "" && s.Bundle(source.Image.Bundle()) == nil
		})
	})
	pins := map[sup.Image]sup.Image{}
	for _, source := range sources {
		nodes := eligible[source]
		if len(nodes) == 0 { // a template, or a set without replicas
			nodes = all
		}
		l.hold(ctx, source.Image)
		reply, p := l.pullOnAny(ctx, source, current[source.Image], nodes)
		if p != nil {
			return spec, p
		}
		if !source.Image.Pinned() {
			pins[source.Image] = source.Image + "@" + sup.Image(reply.Digest)
			l.hold(ctx, pins[source.Image])
		}
		l.remember(cmp.Or(pins[source.Image], source.Image), podman.Image{
			Config: reply.Config, Entrypoint: reply.Entrypoint, CmdWords: reply.CmdWords,
		})
	}
	return spec.WithImages(pins), nil
}

func (l *Leader) remember(image sup.Image, c podman.Image) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key := range l.configs { // any entry; the next Pin brings it back
		if len(l.configs) < maxReported {
			break
		}
		delete(l.configs, key)
	}
	l.configs[podman.Key(image)] = c
}

// Inspect returns what a pinned image declares, if Pin has seen it on this server.
func (l *Leader) Inspect(image sup.Image) (podman.Image, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c, known := l.configs[podman.Key(image)]
	return c, known
}

func nodesByImage(starts []fsm.Start) map[sup.ImageSource][]*fsm.Node {
	nodes := map[sup.ImageSource][]*fsm.Node{}
	for _, st := range starts {
		for _, source := range st.Spec.Images() {
			nodes[source] = append(nodes[source], st.Nodes...)
		}
	}
	for source, list := range nodes {
		slices.SortFunc(list, func(a, b *fsm.Node) int { return cmp.Compare(a.Name, b.Name) })
		nodes[source] = slices.Compact(list)
	}
	return nodes
}

// pullOnAny asks one node for an image, if possible a node that has it, and the others only if that one fails.
// current is the image to which its tag is pinned so far, if any.
func (l *Leader) pullOnAny(ctx context.Context, source sup.ImageSource, current sup.Image, nodes []*fsm.Node) (pullReply, *sup.Problem) {
	q, err := l.request(source)
	if err != nil {
		return pullReply{}, sup.InvalidSpec([]sup.FieldError{{Location: "pull_secret", Message: err.Error()}})
	}
	q.Current = current
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var reasons []sup.NodeReason
	nodes = slices.Clone(nodes)
	lacking := l.Lacking(source.Image)
	if i := slices.IndexFunc(nodes, func(n *fsm.Node) bool { return !slices.Contains(lacking, n.Name) }); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	first := min(len(nodes), 1)
	for _, round := range [][]*fsm.Node{nodes[:first], nodes[first:]} {
		replies := peers.FanOut(round, func(n *fsm.Node) pullReply {
			reply := l.pullOn(ctx, q, n)
			if reply.Failure == "" {
				cancel()
			}
			return reply
		})
		for i, reply := range replies {
			if reply.Failure == "" {
				return reply, nil
			}
			reasons = append(reasons, sup.NodeReason{Node: round[i].Name, Reason: reply.Failure})
		}
	}
	slices.SortFunc(reasons, func(a, b sup.NodeReason) int { return cmp.Compare(a.Node, b.Node) })
	return pullReply{}, &sup.Problem{Code: sup.CodeNoAvailableNode, Reasons: reasons,
		Detail: fmt.Sprintf("no node can run image %s: %s",
			source.Image.Short(), cmp.Or(preflight.FormatReasons(reasons), "no node is up"))}
}

// Lacking returns the nodes whose last report did not list a pinned image. It may be called within a
// view of the state.
func (l *Leader) Lacking(image sup.Image) (nodes []sup.NodeName) {
	key := podman.Key(image)
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, status := range l.reported {
		if !slices.Contains(status.Stored, key) {
			nodes = append(nodes, name)
		}
	}
	if inherited := l.local.lastPlan.Load(); inherited != nil {
		for _, name := range inherited.Lacking[key] {
			if _, reported := l.reported[name]; !reported {
				nodes = append(nodes, name)
			}
		}
	}
	return nodes
}

// Prefetch waits until the nodes that could run the starts have pulled their images, or have failed to.
func (l *Leader) Prefetch(ctx context.Context, starts []fsm.Start) {
	for source, nodes := range nodesByImage(starts) {
		if q, err := l.request(source); err == nil {
			peers.FanOut(nodes, func(n *fsm.Node) pullReply { return l.pullOn(ctx, q, n) }) // the preflight check reports failures
		}
	}
}

var errNodeLost = errors.New("the node was lost during the pull")

func (l *Leader) pullOn(ctx context.Context, q pullRequest, n *fsm.Node) (reply pullReply) {
	w := &waitingPull{n.Name, podman.Key(q.Image)}
	l.mu.Lock()
	l.waiting[w] = true
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.waiting, w)
		pulled := w.image
		if !q.Image.Pinned() {
			pulled = podman.Key(q.Image + "@" + sup.Image(reply.Digest))
		}
		if status := l.reported[n.Name]; reply.Failure == "" && !slices.Contains(status.Stored, pulled) {
			status.Stored = append(slices.Clip(status.Stored), pulled) // ahead of the node's next report
			l.reported[n.Name] = status
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, podman.PullTimeout)
	defer cancel()
	if n.Name == l.local.host.Peers.Name {
		return l.local.pull(ctx, q)
	}
	called := make(chan error, 1)
	go func() { called <- l.local.host.Peers.Port.Call(ctx, n.Addr, n.Name, methodPull, q, &reply) }()
	for {
		select {
		case err := <-called:
			if err != nil {
				reply.Failure = peers.Describe(err)
			}
			return reply
		case <-time.After(livenessInterval):
		}
		live := false
		if l.server.View(func(s *fsm.State) { live = isLive(s, n.Name) }); !live {
			cancel()
			<-called
			return pullReply{Failure: errNodeLost.Error()}
		}
	}
}

func isLive(s *fsm.State, name sup.NodeName) bool { return s.Node(name) != nil && s.Node(name).Live() }

// request adds the value of the pull secret to an image.
func (l *Leader) request(source sup.ImageSource) (pullRequest, error) {
	q := pullRequest{Image: source.Image}
	if source.PullSecret == "" {
		return q, nil
	}
	var stored *fsm.Secret
	if l.server.View(func(s *fsm.State) { stored = s.Secret(source.PullSecret) }); stored == nil {
		return q, fmt.Errorf("secret %q does not exist; create it with `supnode secrets put %[1]s`", source.PullSecret)
	}
	value, ok := stored.Current.Value, true
	if stored.Current.KeyID != "" {
		value, ok = l.local.decrypt(stored)
	}
	if !ok {
		return q, fmt.Errorf("the leader lacks the key of secret %q", source.PullSecret)
	}
	q.Credentials = value
	return q, nil
}

// SecretWarnings describes the pull secrets of a manifest with which images are pulled anonymously.
func (l *Leader) SecretWarnings(spec *sup.Spec) (warnings []string) {
	for _, source := range spec.Images() {
		if q, err := l.request(source); err == nil && podman.LacksCredentials(q.Credentials) {
			warnings = append(warnings, fmt.Sprintf("the pull secret %s %s", source.PullSecret, podman.NoCredentials))
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// currentUses returns State.ImageUses, at most maxAge old. It must not be called with l.mu.
func (l *Leader) currentUses(maxAge time.Duration) map[sup.ImageSource]*fsm.BundleUse {
	l.usesMu.Lock()
	defer l.usesMu.Unlock()
	if time.Since(l.usesAt) >= maxAge {
		l.server.View(func(s *fsm.State) {
			l.uses = s.ImageUses()
			l.mu.Lock()
			defer l.mu.Unlock()
			maps.DeleteFunc(l.reported, func(name sup.NodeName, _ podman.Status) bool { return !isLive(s, name) })
		})
		l.usesAt = time.Now()
	}
	return l.uses
}

// plan answers a PlanRequest. A node gets only the credentials of children that it could be given.
func (l *Leader) plan(q PlanRequest) (p Plan) {
	if s := q.Status; len(s.Stored)+len(s.Pulling)+len(s.Failures) <= maxReported {
		l.mu.Lock()
		l.reported[q.Node] = s
		l.mu.Unlock()
	}
	isServer := l.local.host.IsServer(q.Node)
	p.Keep, p.Lacking = l.heldImages(), map[sup.Image][]sup.NodeName{}
	for source, use := range l.currentUses(planInterval) {
		key := podman.Key(source.Image)
		if isServer {
			p.Lacking[key] = slices.DeleteFunc(l.Lacking(source.Image), func(n sup.NodeName) bool { return !use.Nodes[n] })
		}
		p.Keep = append(p.Keep, key)
		// A node stores an image under its digest, so it would pull a tag again after every plan.
		if source.Image.Pinned() && use.Nodes[q.Node] && !slices.Contains(q.Status.Stored, key) {
			if pull, err := l.request(source); err == nil {
				p.Pull = append(p.Pull, pull)
			}
		}
	}
	return p
}

// Has reports whether a node had an image at its last report.
func (l *Leader) Has(node sup.NodeName, image sup.Image) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.reported[node].Stored, podman.Key(image))
}

// describe lists the images that are in use, that a rollback would need or that are being pulled.
func (l *Leader) describe() []sup.ImageInfo {
	uses := l.currentUses(0)
	l.mu.Lock()
	defer l.mu.Unlock()
	byKey := map[sup.Image]*sup.ImageInfo{}
	of := func(image sup.Image) *sup.ImageInfo {
		key := podman.Key(image)
		byKey[key] = cmp.Or(byKey[key], &sup.ImageInfo{Image: image})
		return byKey[key]
	}
	for source, use := range uses {
		info := of(source.Image)
		info.Image, info.Users = min(info.Image, source.Image), append(info.Users, use.Users...) // several tags may name it
	}
	for w := range l.waiting {
		info := of(w.image)
		info.Pulling = append(info.Pulling, w.node)
	}
	var all []sup.ImageInfo
	nodes := slices.Sorted(maps.Keys(l.reported))
	for key, info := range byKey {
		for _, node := range nodes {
			s := l.reported[node]
			if slices.Contains(s.Stored, key) {
				info.Nodes = append(info.Nodes, node)
				continue
			}
			if slices.Contains(s.Pulling, key) {
				info.Pulling = append(info.Pulling, node)
			}
			if s.Failures[key] != "" { // also during the next attempt
				info.Failures = append(info.Failures, sup.NodeReason{Node: node, Reason: s.Failures[key]})
			}
		}
		slices.Sort(info.Users)
		slices.Sort(info.Pulling)
		info.Pulling = slices.DeleteFunc(slices.Compact(info.Pulling), func(n sup.NodeName) bool { return slices.Contains(info.Nodes, n) })
		all = append(all, *info)
	}
	slices.SortFunc(all, func(a, b sup.ImageInfo) int { return cmp.Compare(a.Image, b.Image) })
	return all
}
