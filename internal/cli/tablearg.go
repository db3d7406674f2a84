package cli

import (
	"context"
	"os"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

const tableHelp = `TABLE is CATALOG/NAME, an address such as s3://lake/db/items.lance, a path, or only NAME if that fits one table`

// namer resolves arguments, which may also be paths on this machine.
func namer(c *client.Client) *api.Namer { return &api.Namer{Master: c, Local: true} }

// table returns what the master calls the table that an argument stands for.
func (a *cli) table(ctx context.Context, arg string) (table string, err error) {
	err = a.withClient(func(c *client.Client) error {
		table, err = namer(c).Table(ctx, arg)
		return err
	})
	return table, err
}

func isPattern(s string) bool { return (&rule.Rule{Tables: s}).Pattern() }

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
