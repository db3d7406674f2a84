package watch

import (
	"errors"
	"os"
)

// isStandbyHidden is false because killall finds the standby by the name of our program.
const isStandbyHidden = false

func executable() (string, error) { return os.Executable() }

func enlarge(*os.File) {}

func openTerminal() (reader, writer *os.File, err error) { return nil, nil, errors.ErrUnsupported }
