// Package account resolves the user and group that a command runs as.
package account

// Auto, as the first of the allowed users, stands for the app's account. It is skipped on a node without a pool.
const Auto = "auto"
