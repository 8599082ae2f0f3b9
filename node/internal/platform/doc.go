// Package platform groups the services that deploy apps on top of supervision. It has no code of its
// own. Its packages are:
//
//	bundles    replicates uploaded directories and unpacks them on the nodes
//	images     resolves the tags of container images and has nodes pull them
//	secrets    encrypts, generates and expires secrets
//	volumes    keeps the named volumes of commands
//	backup     saves volumes and the cluster's state with restic, and restores volumes
//	ports      forwards connections to commands and opens the published ports
//	proxy      carries the traffic of published ports and routes in a separate process
//	httpproxy  terminates TLS and balances the requests of routes over replicas
//	certs      checks the certificates of routes, and obtains them with ACME
//
// Their replicated state is in the platform_ files of package fsm.
package platform
