// Package yamlfile reads YAML and JSON files strictly and records the position of every value, so
// that errors can show the file, line and column.
//
// Keys must be unique strings, and tags are rejected. Anchors and merge keys (<<) are supported;
// top-level keys that begin with "x-" are ignored so that they can hold anchors.
//
//	f, err := yamlfile.Parse("pool.yaml", src)
//	err = f.Decode(&manifest)                  // rejects unknown keys and wrong types
//	err = f.Errorf("children[2].restart", "…") // pool.yaml:9:14: …, with an excerpt
package yamlfile
