package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func (a *cli) tableShowCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "show TABLE",
		Short: "Say how healthy a table is, what will be done next, and why nothing is done",
		Long: `Say how healthy a table is, what will be done for it next and when, and why nothing is done. The table is read for it.

` + tableHelp + ".",
		Example: `  lancemaster table show lake/items`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		table, err := a.table(ctx, args[0])
		if err != nil {
			return err
		}
		return show(a, func(c *client.Client) (report.TableHealth, error) { return c.TableHealth(ctx, table) }, tableHealth)
	})
}

func tableHealth(out *page, v report.TableHealth) {
	fmt.Fprintf(out, "%s\n", v.Name)
	c := newCard(out)
	c.addf("rows", "%d in %s, version %d", v.Health.Rows, text.Counted(v.Health.Fragments, "fragment"), v.Health.Version)
	if v.Health.LiveBytes > 0 {
		c.addf("size", "%s, and %s reclaimable", text.Bytes(v.Health.LiveBytes), text.Bytes(v.Reclaimable))
	}
	if v.MemWAL != nil {
		c.add("MemWAL", text.MemWAL(v.MemWAL))
	}
	if v.Handles != nil {
		c.add("open handles", text.Held(v).Line())
	}
	for _, x := range v.Health.Indexes {
		switch {
		case x.Coverage == nil:
			c.addf("index "+x.Name, "what it covers is not known")
		case x.Coverage.UncoveredFragments == 0:
			c.addf("index "+x.Name, "has all rows")
		default:
			c.addf("index "+x.Name, "%s, for %s", text.Counted(int(x.Coverage.UncoveredRows), "unindexed row"), out.age(v.Behind[x.Name]))
		}
		qualityLines(out, c, v.QualityOf(x.Name))
	}
	c.add("application", v.Application)
	if v.OldestReader != 0 {
		c.add("oldest reader", v.OldestReader.String())
	}
	c.add("verified", verifiedText(out, v))
	for _, p := range v.Problems {
		c.add("problem", p)
	}
	for _, w := range v.Warnings {
		c.add("warning", w)
	}
	nextLines(out, c, v)
	for _, n := range v.Notes {
		c.add("note", n)
	}
	if v.Done != nil {
		for _, j := range v.Done.Newest {
			c.addf("done", "%s, %s ago, job %d", strings.ToLower(j.Mutation.String()), out.age(j.At), j.Job)
		}
	}
	c.add("rule", v.Rule)
	c.end()
}

// verifiedText says when a table was last verified and when it will be again, or nothing if it never was.
func verifiedText(out *page, v report.TableHealth) string {
	if v.Verified == nil {
		return ""
	}
	said := fmt.Sprintf("%s ago, job %d", out.age(v.Verified.At), v.Verified.Job)
	if v.VerifyAt.Time().After(out.now) {
		said += "; again in " + out.age(v.VerifyAt)
	}
	return said
}

func refusedText(out *page, task planner.Chore) string {
	if task.Stuck || !task.At.Time().After(out.now) {
		return task.Refusal().Line()
	}
	return task.Refusal().Line() + "; it is tried again in " + out.age(task.At)
}

// nextLines says what will be done for a table, or why nothing is.
func nextLines(out *page, c *card, v report.TableHealth) {
	for i, n := range v.Next {
		if n.Refused {
			c.add("refused", refusedText(out, n))
			continue
		}
		text := n.Text
		if n.At.Time().After(out.now) {
			text += ", in " + out.age(n.At)
		}
		if n.Waits != "" && i > 0 && n.Waits == v.Next[i-1].Waits {
			text += "; it waits likewise"
		} else if n.Waits != "" {
			text += "; it waits: " + n.Waits
		}
		c.add("next", text)
		if out.wide {
			c.add("  because", n.Reason)
		}
	}
	switch {
	case v.Rule == "":
		c.addf("next", "nothing, as no rule matches it; make one with: %s", job.KeepCommand(v.Name).String())
	case v.Blocked != "" && len(v.Next) > 0:
		c.add("next", "nothing else: the table needs attention")
	case slices.Contains(v.Problems, v.Blocked):
		c.add("next", "nothing: the table needs attention")
	case v.Blocked != "":
		c.add("next", "nothing: "+v.Blocked)
	case len(v.Next) == 0 && len(v.Problems) > 0:
		c.add("next", "nothing: its rule does not cover that")
	case len(v.Next) == 0:
		c.add("next", "nothing: the table is healthy")
	case v.Halted != "":
		c.add("halted", v.Halted)
	}
}
