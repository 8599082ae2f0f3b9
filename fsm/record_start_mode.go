package fsm

// startMode is the way in which a stopped supervisor starts again.
type startMode uint8

const (
	startNew    startMode = iota // Start, which asks for a new supervisor
	startResume                  // Resume
	startKeep                    // Ensure, or a start with keep_data
	startApply                   // Apply or Rollback
	startNested                  // any start of a sub-supervisor
)

func (c *StartSupervisor) mode() startMode {
	if c.KeepData {
		return startKeep
	}
	return startNew
}

// startMode returns the mode of the start in progress, or startNew if there is none. t may be nil.
//
// The mode is stored as three flags, because each came with another format. At most one is set, and
// only startMode and setStartMode use them.
func (t *tree) startMode() startMode {
	switch {
	case t == nil:
		return startNew
	case t.Resuming:
		return startResume
	case t.Keeping:
		return startKeep
	case t.Applying:
		return startApply
	}
	return startNew
}

func (t *tree) setStartMode(mode startMode) {
	t.Resuming = mode == startResume
	t.Keeping = mode == startKeep
	t.Applying = mode == startApply
}

// clearStartMode records that no start is in progress.
func (t *tree) clearStartMode() { t.setStartMode(startNew) }

// continues reports whether the start in progress continues the stopped supervisor, rather than asking for
// a new one.
func (t *tree) continues() bool { return t.startMode() != startNew }

// continuesWithManifest reports whether the start in progress gives the retained data a new manifest.
func (t *tree) continuesWithManifest() bool {
	return t.startMode() == startKeep || t.startMode() == startApply
}

// inherits reports whether the start in progress continues with the retained checkpoints.
func (t *tree) inherits() bool {
	stoppedByCrashes := t.Stopped != nil && t.Stopped.Exceeded
	return t.continues() || stoppedByCrashes
}

// takesRetainedChildren reports whether the start in progress brings back the retained top-level children.
func (t *tree) takesRetainedChildren() bool {
	if t.startMode() == startApply { // the manifest declares all children, except those of a template
		return t.Stopped.hasTemplate()
	}
	return t.continues()
}
