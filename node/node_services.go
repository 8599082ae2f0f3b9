package node

import (
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/access"
	"github.com/supnode/supnode/node/internal/exec"
	"github.com/supnode/supnode/node/internal/notify"
	"github.com/supnode/supnode/node/internal/platform/backup"
	"github.com/supnode/supnode/node/internal/platform/bundles"
	"github.com/supnode/supnode/node/internal/platform/images"
	"github.com/supnode/supnode/node/internal/platform/ports"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	"github.com/supnode/supnode/node/internal/platform/secrets"
	"github.com/supnode/supnode/node/internal/platform/volumes"
	"github.com/supnode/supnode/node/internal/service"
)

// services holds the features of a node. Package service explains how to add one.
type services struct {
	host  *service.Host
	hooks []service.Hooks // the list of openServices

	failures *health.Tasks // of the background loops

	access    *access.Service
	secrets   *secrets.Service
	bundles   *bundles.Service
	images    *images.Service
	volumes   *volumes.Service
	notify    *notify.Service
	backups   *backup.Service
	commands  *exec.Service
	ports     *ports.Service
	publisher *ports.Publisher
	routes    *ports.Router
	proxy     *proxy.Manager
}
