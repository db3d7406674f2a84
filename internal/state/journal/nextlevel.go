//go:build nextlevel

package journal

import "github.com/lancemaster/lancemaster/internal/job"

// MaxLevel is the highest feature level this build can read and write. This build is for testing upgrades; see
// package job.
const MaxLevel = job.NextLevel

var laterCommands = []job.Command{job.Annotate{}}
