// Package proxy is an implementation detail that injects network faults between nodes, with one
// listener per directed link. Each node is configured with the addresses of its links instead of its
// peers', so traffic in either direction can be delayed, held, refused or reset.
//
// Held data and EOFs arrive later, like TCP retransmissions after a partition. A cut from a to b
// holds everything that a sends to b, regardless of which side dialed. The proxy never interprets,
// alters or reorders data.
//
//	net, err := proxy.New(map[string]string{"n1": addr1, "n2": addr2, "n3": addr3}, pid)
//	net.Addr("n1", "n2") // where n1 is to find n2
//	net.Cut("n1", "n2")  // nothing goes from n1 to n2; n2 still reaches n1
//	net.Join()           // all links pass again
package proxy
