package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const manyHelp = `TABLE may be a pattern in quotes, as 'lake/**'. Each table that fits gets a job, as far as the quotas allow; with --wait
the others follow as jobs end. A pattern keeps to the rules: a table is skipped if its rule forbids the work, or is
outside of its hours, and a cleanup keeps versions at least as long as the rule does. Name one table to override that.`

// What became of a table, beside the outcomes of a submission.
const (
	outcomeSkipped    job.SubmissionKind = "skipped"     // on purpose
	outcomeRefused    job.SubmissionKind = "refused"     // by the master
	outcomeNotStarted job.SubmissionKind = "not_started" // a quota was full, or the command ended first
)

// tableOutcome is what became of one table of a pattern. After a wait, its job is as it ended.
type tableOutcome struct {
	Table string `json:"table"`
	api.Submitted
	Code refuse.Code `json:"code,omitzero"` // of a refusal
}

// batch is one kind of job for all tables of a pattern.
type batch struct {
	Pattern string         `json:"pattern"`
	Tables  []tableOutcome `json:"tables"`

	a        *cli
	c        *client.Client
	s        *submission
	rules    []*rule.Rule
	read     time.Time // when the rules were
	hinted   bool      // it was said what a job waits for
	catalogs []*catalog.Catalog
	open     []*tableOutcome // those with a job that was not waited for, the oldest first
}

// submitSome is submit for one table, or for all that fit a pattern.
func (a *cli) submitSome(ctx context.Context, s *submission, arg string) error {
	if !isPattern(arg) {
		return a.submit(ctx, s, arg)
	}
	if err := s.prepare(); err != nil {
		return err
	}
	return a.withClient(func(c *client.Client) error {
		table, err := api.LocalPath(arg)
		if err != nil {
			return err
		}
		if _, err := c.Inspect(ctx, api.Inspect{Table: table, Catalog: s.Catalog}); err == nil { // its name has a star
			return a.submit(ctx, s, arg)
		}
		if s.Catalog != "" || s.Database != "" || s.Name != "" {
			return usagef("--catalog, --database and --table-name are for one table, not for a pattern")
		}
		b := &batch{a: a, c: c, s: s}
		if err := b.find(ctx, arg); err != nil {
			return err
		}
		return b.run(ctx)
	})
}

// find lists the tables that fit, and reads the rules.
func (b *batch) find(ctx context.Context, arg string) (err error) {
	n := namer(b.c)
	if b.Pattern, err = n.Wildcard(ctx, arg); err != nil {
		return err
	}
	if b.Tables, err = matchingTables(ctx, b.c, b.Pattern, arg); err != nil {
		return err
	}
	b.catalogs, err = n.Catalogs(ctx)
	return err
}

// run starts the jobs, waits if asked to, and shows what became of each table, also if it has to stop early.
func (b *batch) run(ctx context.Context) error {
	interruptible, end := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer end()
	bounded, cancel := context.WithTimeout(interruptible, b.s.timeout)
	defer cancel()
	var stopped error
	for i := 0; i < len(b.Tables) && stopped == nil; i++ {
		if t := &b.Tables[i]; t.Outcome == outcomeNotStarted {
			stopped = b.start(bounded, t)
		}
	}
	for b.s.wait && len(b.open) > 0 && stopped == nil {
		stopped = b.await(bounded)
	}
	switch {
	case stopped == nil:
	case interruptible.Err() != nil:
		stopped = &statusError{status: exitFailed, message: "the command was ended; the jobs that it has started go on"}
	case bounded.Err() != nil:
		stopped = &statusError{status: exitTimedOut, message: fmt.Sprintf("%s have passed; the jobs that were started go on", times.Duration(b.s.timeout)), next: "lancemaster job list"}
	}
	return cmp.Or(b.a.print(b, b.text), stopped, b.verdict())
}

// start submits the job of one table. The error is for what concerns all tables.
func (b *batch) start(ctx context.Context, t *tableOutcome) error {
	for {
		err := b.submit(ctx, t)
		p, refused := errors.AsType[*api.Problem](err)
		switch {
		case !refused || ctx.Err() != nil || passing(err):
			return err
		case p.Code == refuse.CodeOutcomeUnknown:
			p.Step = remedy.Do("run it again with: --request-id " + b.s.RequestID)
			return p
		case p.Code == refuse.CodeGateClosed, p.Code == refuse.CodeQuarantined, p.Code == refuse.CodePermission:
			return p
		case p.Code != refuse.CodeQuotaCatalog && p.Code != refuse.CodeQuotaGlobal:
			t.Outcome, t.Code, t.Detail = outcomeRefused, p.Code, p.Detail
			return nil
		case !b.s.wait:
			p.Step = remedy.Do("run it again with --wait, which starts the others as jobs end, and with --request-id " + b.s.RequestID)
			return p
		}
		if err := b.await(ctx); err != nil {
			return err
		}
	}
}

// submit asks for a table's job, unless its rule stands against that.
func (b *batch) submit(ctx context.Context, t *tableOutcome) error {
	health, err := b.c.TableHealth(ctx, t.Table)
	if err != nil {
		return err
	}
	r, err := b.ruleOf(ctx, health)
	if err != nil {
		return err
	}
	request, note := b.s.Submission, ""
	if why := b.skips(health, r); why != "" {
		t.Outcome, t.Detail = outcomeSkipped, why
		return nil
	}
	usual := (&rule.Rule{KeepVersions: request.OlderThan}).Keeps()
	if request.Mutation == mutation.Cleanup && r != nil && r.Keeps() > usual {
		request.OlderThan, note = r.Keeps(), fmt.Sprintf("the rule for %s keeps versions for %s", r.Tables, r.Keeps().InDays())
	}
	if request.Table = t.Table; request.RequestID != "" { // each table has an id of its own, the same in each run
		sum := sha256.Sum256([]byte(request.RequestID + "\x00" + t.Table))
		request.RequestID = job.UUID([16]byte(sum[:]))
	}
	answer, err := b.c.Submit(ctx, request)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeIndexMissing {
		t.Outcome, t.Detail = outcomeSkipped, p.Detail
		return nil
	}
	if err != nil {
		return err
	}
	t.Submitted, t.Detail = answer, joined(answer.Detail, note)
	if answer.Job != nil && !request.DryRun {
		b.open = append(b.open, t)
	}
	return nil
}

// rulesLast is for how long the rules are taken to be as they were read. A batch may take hours.
const rulesLast = 5 * time.Second

// ruleOf returns the rule whose protections a table has, or nil.
func (b *batch) ruleOf(ctx context.Context, t report.TableHealth) (*rule.Rule, error) {
	if now := b.a.now(); b.read.IsZero() || now.Sub(b.read) > rulesLast {
		all, err := b.c.Rules(ctx)
		if err != nil {
			return nil, err
		}
		b.rules, b.read = nil, now
		for i := range all.Rules {
			b.rules = append(b.rules, &all.Rules[i])
		}
	}
	return protectingRule(b.rules, b.catalogs, t), nil
}

func protectingRule(rules []*rule.Rule, catalogs []*catalog.Catalog, t report.TableHealth) *rule.Rule {
	if i := slices.IndexFunc(rules, func(r *rule.Rule) bool { return r.Tables == t.Rule }); i >= 0 {
		return rules[i]
	}
	return job.ProtectingRule(rules, catalogs, t.Locator, "")
}

// skips says why a table is left alone, or nothing.
func (b *batch) skips(t report.TableHealth, rule *rule.Rule) string {
	if t.Blocked != "" && b.s.Mutation != mutation.Check {
		return t.Blocked
	}
	return forbids(rule, b.s.Mutation, b.a.now())
}

// forbids says why a rule allows no job of some kind now, or nothing.
func forbids(rule *rule.Rule, do mutation.Kind, now time.Time) string {
	switch {
	case rule == nil:
		return ""
	case !rule.Allows(do):
		return fmt.Sprintf("the rule for %s says: never %s", rule.Tables, strings.ToLower(do.String()))
	case rule.Opens(now).After(now):
		return fmt.Sprintf("the rule for %s allows work only from %s", rule.Tables, rule.HoursText())
	}
	return ""
}

// await waits for the oldest job, or for a while if the quota is filled by the jobs of others.
func (b *batch) await(ctx context.Context) error {
	if len(b.open) == 0 {
		select {
		case <-time.After(progressPause):
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	t := b.open[0]
	for !settled(*t.Job) {
		next, err := b.c.WaitJob(ctx, t.Job.ID, t.Job.Revision, b.a.patience)
		switch {
		case ctx.Err() != nil || err != nil && !passing(err):
			return cmp.Or(ctx.Err(), err)
		case err != nil:
			continue
		case next.Revision == t.Job.Revision && next.State == job.StatePending && !b.hinted:
			b.hinted = true
			b.a.hint(ctx, b.c, next.ID)
		}
		*t.Job = next
	}
	b.open = b.open[1:]
	b.a.note("job %d, %s: %s", t.Job.ID, t.Table, t.state())
	return nil
}
