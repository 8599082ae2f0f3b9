// Package proxy carries a node's application traffic in a process of its own, so that a flood or a
// crash cannot cost the node its lease, and a restart in place cuts no connection.
//
// The node runs a [Manager], which starts the proxy from the node's binary while there is traffic to
// serve. The node keeps everything that needs its authority. It owns the listening sockets, connects to
// its commands, and performs the handshakes with other nodes. It passes these sockets over a control
// socket, and the proxy balances and copies. For a moment, it may repeat a connection to a command
// outside a container by itself, with the same checks. An embedded node runs the proxy as goroutines, over the same control
// socket.
//
// The proxy exits when its control socket closes. Before a restart in place, the node retires it: the
// proxy stops accepting and exits after its last connection. A retired proxy exchanges no messages, so
// both ends of the protocol are always the same binary.
package proxy
