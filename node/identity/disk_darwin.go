package identity

// fileSystem is not implemented on macOS.
func fileSystem(string) string { return "" }

// disk is not implemented on macOS.
func disk(uint64) string { return "" }
