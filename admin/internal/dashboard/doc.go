// Package dashboard embeds the dashboard that every node serves at /. It consists of plain ES modules
// in ui/, with no build step or external resources, and uses only the public HTTP API.
//
// Start reading at ui/app.js. store.js holds the cluster state, sync.js keeps it current, and
// health.js derives statuses from it. Views return virtual DOM trees that dom.js renders.
package dashboard
