package cli

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
)

// takeFilter turns an erasure into one of chosen rows, if a filter is given.
func (a *cli) takeFilter(o *flow.ReclaimOptions, where, file string) (err error) {
	if where == "" && file == "" {
		return nil
	}
	if !o.Erase {
		return exit.Usagef("a filter goes with --erase, which deletes its rows from every version; add that flag")
	}
	o.Erase = false
	o.Where, err = a.readFilter(where, file)
	return err
}

// readFilter returns the filter of --where or of --where-file. No error quotes it.
func (a *cli) readFilter(where, file string) (redaction.Filter, error) {
	var source io.Reader
	switch {
	case where != "" && file != "":
		return "", exit.Usagef("give either --where or --where-file")
	case where == "-" || file == "-":
		source = a.In
	case where != "":
		source = strings.NewReader(where)
	default:
		opened, err := os.Open(file)
		if err != nil {
			return "", exit.Usagef("--where-file cannot be read: %v", withoutPath(err)) // the filter may stand there by mistake
		}
		defer opened.Close()
		source = opened
	}
	text, err := io.ReadAll(io.LimitReader(transform.NewReader(source, unicode.BOMOverride(transform.Nop)), redaction.MaxFilter+1))
	if err != nil {
		return "", exit.Usagef("the filter cannot be read: %v", withoutPath(err))
	}
	filter := redaction.Filter(strings.TrimRight(strings.TrimSpace(string(text)), ";"))
	if len(text) > redaction.MaxFilter { // it was cut, so it must not be used even if it is valid
		filter = redaction.Filter(text)
	}
	if refusal := filter.Check(mutation.Erase); refusal != nil {
		return "", exit.Usagef("%v", refusal)
	}
	return filter, nil
}

func withoutPath(err error) error {
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return failed.Err
	}
	return err
}
