package reaper

// Around runs a program and returns its exit status. On macOS, launchd gets all orphans.
func Around(program func() int) int { return program() }
