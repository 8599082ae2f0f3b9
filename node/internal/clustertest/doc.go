// Package clustertest tests the exported API of package node on clusters in one process. Most files
// are named after the file of package node that they test.
//
// These tests use supnodetest, which imports node. In the directory of node, they would make Go compile
// supnodetest and admin a second time.
package clustertest
