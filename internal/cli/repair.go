package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/value"
)

func (a *cli) repairCmd() *cobra.Command {
	v := a.newVerification()
	var strategy string
	var dryRun, yes bool
	strategies := []string{string(integrity.Rollback), string(integrity.DropFragments)}
	cmd := a.leaf(&cobra.Command{
		Use:        "repair TABLES",
		SuggestFor: []string{"fix", "recover"},
		Short:      "Repair damaged tables, in the way that loses least",
		Long: `Repair damaged tables, in the way that loses least. It verifies them, shows the plan with the rows that would be lost,
and asks whether to go on; a script gives --yes. If the loss is another by then, it changes nothing.

It takes damaged files from --from, from their earlier versions in a versioned S3 bucket, or from an older version of
the table, and rebuilds damaged indexes. It writes the newest manifests again from their transactions, or else fills
their version numbers with the last whole version. Where rows cannot be brought back, it rolls back to the newest whole
version, or drops the damaged fragments; --strategy chooses. It sets an empty NAME.lance folder aside. It deletes
nothing, and prints the lancemaster undo that takes the repair back.

If --from is a folder of tables, each table's copy is the one with the same relative path. A table that has none there
is planned without a copy.

` + tablesHelp + `

Exit status: 0 repaired or no damage found, 1 failed or declined, 2 wrong usage or no terminal to ask at, 3 a job was
refused or did not finish, 5 timed out, 6 damage remains, also after --dry-run.`,
		Example: `  lancemaster repair ~/tables/items.lance
  lancemaster repair ~/tables/items.lance --from /backup/items.lance
  lancemaster repair ~/tables --from s3://backup/tables
  lancemaster repair s3://lake/db --read-data --dry-run
  lancemaster repair lake/items --strategy rollback --yes`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		if err := v.prepare(args[0]); err != nil {
			return err
		}
		word, known := value.Word(strategy, strategies...)
		if !known && strategy != "" {
			return usagef("--strategy %q is not rollback or drop-fragments", strategy)
		}
		v.options.Strategy = integrity.Strategy(word)
		if dryRun {
			return v.run(ctx, v.findMaster, v.onlyVerify)
		}
		v.needs = newJournal
		return v.run(ctx, v.findMaster, func(ctx context.Context) error { return v.repair(ctx, yes) })
	})
	v.addFlags(cmd)
	cmd.Flags().StringVar(&strategy, "strategy", "", "rollback or drop-fragments, for rows that cannot be brought back; default: the one that loses least")
	a.complete(cmd, "strategy", strategies...)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the plan, but change nothing")
	yesFlag(cmd, &yes)
	return cmd
}

// repair verifies the tables, shows the plans, and carries them out once the user has accepted their loss.
func (v *verification) repair(ctx context.Context, yes bool) error {
	err := v.verify(ctx)
	var planned []*checkedTable
	for _, t := range v.inState(stateDamaged) {
		if t.Report.Repairable() {
			planned = append(planned, t)
		}
	}
	if err != nil || len(planned) == 0 {
		return v.end(ctx, err, v.verifyText)
	}
	if err := v.tell(func(out *page) { v.findingsText(out, false) }); err != nil {
		return err
	}
	cost := fmt.Sprintf("This repairs %s: %s", text.Counted(len(planned), "table"), totalLoss(planned))
	if err := v.confirm(ctx, confirmation{"yes", yes, []string{cost}}); err != nil {
		return v.end(ctx, err, func(*page) {})
	}
	var orders []*order
	for _, t := range planned {
		t.repair = &order{request: job.Submission{Mutation: mutation.Repair, Table: t.verify.request.Table, Integrity: t.options.Accepting(t.Report)}}
		orders = append(orders, t.repair)
	}
	err = v.carryOut(ctx, orders...)
	for _, t := range planned {
		v.take(t, t.repair)
	}
	return v.end(ctx, err, v.repairedText)
}

// totalLoss says what the plans of some tables cost together.
func totalLoss(planned []*checkedTable) string {
	var sum integrity.Loss
	proven := true
	for _, t := range planned {
		sum = sum.Plus(t.Report.Plan.Loss)
		proven = proven && text.PlanLoss(t.Report, t.options) == text.NoLoss
	}
	if proven {
		return text.NoLoss
	}
	return text.Loss(sum)
}
