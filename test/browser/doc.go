// Package browser is an implementation detail that tests the dashboard in Chromium against real
// clusters. All tests share one browser. Run them with -pictures to regenerate the screenshots in
// docs/pictures.
package browser
