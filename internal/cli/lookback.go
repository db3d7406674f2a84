package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"
)

// lookBackLimit bounds a command that only reads a journal, with its wait for a run that has it.
const lookBackLimit = 2 * time.Minute

const lookBackHelp = `With DIR or URI, it needs no master: it reads the journal that lancemaster run keeps for that folder, and starts no job.
A master that --addr or LANCEMASTER_ADDR names is still asked.`

// lookBack returns the session of a command that reads from a master, or from the journal of a folder.
func (a *cli) lookBack() *folderSession {
	return &folderSession{cli: a, needs: readJournal, limit: lookBackLimit, resumes: "if a run has the journal, ask again when it has ended"}
}

func (s *folderSession) addDataFlag(cmd *cobra.Command) *cobra.Command {
	s.cmd = cmd
	cmd.Flags().StringVar(&s.local.data, "data", "", "folder of DIR's journal; default: DIR/.lancemaster")
	return cmd
}

// read has the calls of a command go to the master of a folder, if one is given.
func (s *folderSession) read(ctx context.Context, given []string, calls func(context.Context) error) error {
	if len(given) == 0 && s.local.data != "" {
		return usagef("--data needs the folder of the journal's tables, too")
	}
	if len(given) == 0 {
		return calls(ctx)
	}
	find := func(ctx context.Context) error { return s.findMasterOfJob(ctx, given) }
	return s.run(ctx, find, func(ctx context.Context) error {
		if root := folder(s.catalog.Root); root != s.folder {
			s.note("note: this covers all tables in %s", root)
		}
		return calls(ctx)
	})
}
