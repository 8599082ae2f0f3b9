// Package bundle packs, verifies, stores and unpacks bundles: the trees of files that commands run
// from (docs/guides/bundles.md).
//
// A bundle travels and is stored as a tar archive, optionally compressed with zstd or gzip. Its
// digest covers names, contents, the executable bit and link targets, but not the order of entries,
// times, owners or compression. Every function that reads an archive validates it in full.
package bundle
