//go:build !nextlevel

package journal

import "github.com/lancemaster/lancemaster/internal/job"

// MaxLevel is the highest feature level this build can read and write.
const MaxLevel = job.CurrentLevel

var laterCommands []job.Command
