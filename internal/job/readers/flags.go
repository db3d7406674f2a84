package readers

// FlagSupport says which releases of Lance accept some feature flags. Nothing is known of those between its two versions.
type FlagSupport struct {
	RejectedUpTo LanceVersion // 0: no measured release rejects them
	Since        LanceVersion
}

// SinceFlags returns who accepts the flags of a manifest. It ignores experimental ones, which no release accepts by default.
func SinceFlags(reader, writer uint64) (s FlagSupport) {
	released := measured.Releases[len(measured.Releases)-1].Flags
	reader &= released.Reader
	writer &= released.Writer
	for _, r := range measured.Releases {
		if reader&^r.Flags.Reader == 0 && writer&^r.Flags.Writer == 0 {
			s.Since = r.Lance.Version()
			break
		}
		s.RejectedUpTo = r.Lance.Version()
	}
	return s
}

// Rejects reports whether a version is known to reject the flags.
func (s FlagSupport) Rejects(v LanceVersion) bool { return v != 0 && v <= s.RejectedUpTo }
