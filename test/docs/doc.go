// Package docs is an implementation detail that tests the documentation. It runs a page's sh blocks in
// one shell and compares their output with the following output blocks. Examples that need the
// reader's own programs run in the scripts in testdata. It also checks links and cited test names.
package docs
