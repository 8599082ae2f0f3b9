// Package dev is an implementation detail that runs a local development cluster. It writes ordinary
// config files, starts a process for each node and a demo supervisor, and prints events until it is
// stopped. Nodes that exit are restarted.
package dev
