//go:build !nextlevel

package job

import "github.com/lancemaster/lancemaster/internal/job/refuse"

// later has the fields that the next feature level adds: none in this build.
type later struct{}

func applyLater(_ View, _ Position, c Command) (Change, *refuse.Refusal) {
	return Change{}, unknownCommand(c)
}
