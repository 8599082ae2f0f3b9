// Package page is an implementation detail that renders a run as a self-contained HTML report with the
// verdict, a timeline for each node and an explanation of each violation. It uses no scripts and
// escapes all text.
package page
