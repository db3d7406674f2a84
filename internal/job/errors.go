package job

import "errors"

// ErrNotAppended wraps a failure to propose a command that certainly never
// reached the journal. Any error that is neither a Refusal nor this is
// ambiguous: the command may be applied, now or later.
var ErrNotAppended = errors.New("the command was not appended to the journal")
