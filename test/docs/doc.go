// Package docs tests the documentation. It runs each page's sh blocks in one shell and compares
// their output with the following output blocks. It also checks links and cited test names.
package docs
