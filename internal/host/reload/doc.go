// Package reload reloads certificate and token files while a node runs, and warns before certificates
// expire. If the new contents are invalid, the previous ones stay in use.
//
//	f := &reload.Files{Name: "admin.tokens_file", Paths: []string{path}, Read: load, Log: log}
//	err := f.Open()  // initial load
//	f.Run(ctx)       // checks for changes every second
//	f.Look()         // checks now and logs any error again
//
// The package does not parse the files. Read must apply them atomically.
package reload
