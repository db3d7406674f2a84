package view

import (
	"strings"

	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
)

// Pins lists those of a table.
func Pins(out *output.Page, list pins.TablePins) {
	if len(list.Pins) == 0 {
		out.Line("The table has no pins.")
		return
	}
	t := out.Table("PIN", "VERSION", "STATE", "AGE", "EXPIRES").Last("HOLDERS")
	for _, p := range list.Pins {
		t.Row(p.Name, p.Version, string(p.State), out.Age(p.CreatedAt), out.At(p.ExpiresAt), strings.Join(p.Holders, ", "))
	}
	t.End()
}
