package bundle

// CheckCache returns an error if a cache cannot be opened in dir.
func CheckCache(dir string) error {
	if err := makeShared(dir); err != nil {
		return err
	}
	return CheckExec(dir)
}

// RemoveCopy removes a copy that was made before a restart in place.
func RemoveCopy(dir string) error { return removeAll(dir) }
