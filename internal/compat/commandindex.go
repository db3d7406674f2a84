package compat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

var (
	// oldIndexForm are the flags by which a line of the group index has the old arguments.
	oldIndexForm = []string{"dataset", "table", "column", "property", "stored-name", "for"}
	// newIndexForm are the flags that go only with today's arguments.
	newIndexForm = []string{"name", "set", "engine", "recall", "max-size", "metric", "oldest-reader", "database", "table-name", "stored-index-name"}
	// oldVectorDefaults also held for a rebuild, which today keeps the values of the index that it replaces.
	oldVectorDefaults = map[string]string{"metric": "l2", "num_bits": "8"}
)

// oldIndexArgs checks the arguments of a command of the group index, in the form that the line has.
func oldIndexArgs(today cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		changed := cmd.Flags().Changed
		old := slices.IndexFunc(oldIndexForm, changed)
		if old < 0 {
			return today(cmd, args)
		}
		usage, count, required := "NAME --catalog CATALOG --table DATABASE.TABLE --dataset URI", 1, []string{"catalog", "table", "dataset"}
		switch cmd.Name() {
		case "list":
			usage, count, required = "--dataset URI", 0, []string{"dataset"}
		case "create":
			usage, required = usage+" --column COLUMN --type TYPE", append(required, "column", "type")
		}
		var fault string
		if i := slices.IndexFunc(newIndexForm, changed); i >= 0 {
			fault = "--" + newIndexForm[i] + " does not go with it"
		} else if len(args) > count {
			fault = fmt.Sprintf("the argument %q does not go with it", args[count])
		} else if len(args) < count {
			fault = "NAME is missing"
		} else if i := slices.IndexFunc(required, func(flag string) bool { return cmd.Flag(flag).Value.String() == "" }); i >= 0 {
			fault = "--" + required[i] + " is missing"
		} else {
			return nil
		}
		return fmt.Errorf("--%s belongs to the old form \"index %s %s\", and %s; today's form is \"index %s\"",
			oldIndexForm[old], cmd.Name(), usage, fault, cmd.Use)
	}
}

// dataset returns the value of --dataset. It is an address, never the name of a table.
func (l *Line) dataset() (string, error) {
	if address := l.text("dataset"); uri.IsAddress(address) {
		return address, nil
	}
	return "", &api.Problem{Code: refuse.CodeInvalid, Detail: "--dataset is no URI", Step: remedy.Do("give one such as file:///data/items.lance or s3://bucket/items.lance")}
}

// runOldInspect runs index list and dataset inspect. They needed no catalog, so one without a root stands in.
func runOldInspect(ctx context.Context, l *Line, today func([]string) error) error {
	args := l.args
	if l.given("dataset") {
		address, err := l.dataset()
		if err = cmp.Or(l.filled("catalog"), err); err != nil {
			return err
		}
		args = []string{address}
	}
	refused := today(args)
	if p, ok := errors.AsType[*api.Problem](refused); !ok || p.Code != refuse.CodeNotFound || l.given("catalog") || !uri.IsAddress(args[0]) {
		return refused
	}
	locator, err := uri.Normalize(args[0])
	if err != nil {
		return refused
	}
	return l.withClient(func(c *client.Client) error {
		list, _ := c.Catalogs(ctx) // without them the refusal stands
		for _, k := range list.Catalogs {
			if k.Root == "" && (len(k.Options) == 0 || uri.Scheme(locator) == "file") { // it lends no credentials
				return cmp.Or(l.flags().Set("catalog", k.Name), today(args))
			}
		}
		return refused
	})
}

// oldSubmitted is the answer to a submission in the old form.
type oldSubmitted struct {
	api.Submitted
	OldOutcome string   `json:"outcome"` // in upper case
	RequestID  string   `json:"request_id,omitempty"`
	WouldAdmit *api.Job `json:"would_admit,omitempty"`
}

// runOldSubmit runs index create and index drop.
func runOldSubmit(ctx context.Context, l *Line, today func([]string) error) error {
	if !l.given(oldIndexForm...) {
		return today(l.args)
	}
	if err := l.checkSubmitFlags(); err != nil {
		return err
	}
	s, err := l.submission()
	if err != nil {
		return err
	}
	return l.withClient(func(c *client.Client) error {
		submitted, err := c.Submit(ctx, s)
		if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeOutcomeUnknown {
			p.Step = remedy.Do("run it again with: --request-id " + s.RequestID)
		}
		if err != nil {
			return err
		}
		answer := oldSubmitted{Submitted: submitted, OldOutcome: strings.ToUpper(string(submitted.Outcome)), RequestID: s.RequestID}
		if answer.Outcome == intake.SubmissionDryRun {
			answer.Job, answer.WouldAdmit = nil, answer.Job
		}
		if answer.Job == nil || !l.on("wait") {
			return l.program.Print(answer, answer.lines()...)
		}
		l.note("job %s, request id %s", answer.admitted(), s.RequestID)
		return l.wait(ctx, c, answer.Job, answer)
	})
}

func (l *Line) checkSubmitFlags() error {
	switch {
	case l.on("replace") && l.on("if-not-exists"):
		return l.program.Usagef("--replace and --if-not-exists exclude each other")
	case l.given("execute-deadline") && l.duration("execute-deadline") < time.Millisecond:
		return l.program.Usagef("--execute-deadline %s is not positive", l.duration("execute-deadline"))
	case l.on("wait") && l.on("dry-run"):
		return l.program.Usagef("--dry-run starts nothing to --wait for")
	case !l.on("wait") && l.given("for", "timeout"):
		return l.program.Usagef("--for and --timeout need --wait")
	case !l.given("dataset-version") && l.given("schema-contract", "stored-name"):
		return l.program.Usagef("--schema-contract and --stored-name need --dataset-version")
	case l.given("dataset-version") && l.integer("dataset-version") <= 0:
		return l.program.Usagef("--dataset-version %d is not positive", l.integer("dataset-version"))
	}
	return cmp.Or(l.filled("request-id"), l.checkGoal("for"))
}

func (l *Line) submission() (s intake.Submission, err error) {
	s = intake.Submission{
		Mutation: mutation.Create, IndexName: l.args[0], Catalog: l.text("catalog"),
		Column: l.text("column"), IndexType: l.text("type"), IfNotExists: l.on("if-not-exists"), IfExists: l.on("if-exists"),
		RequestID: l.text("request-id"), DryRun: l.on("dry-run"), ExecuteDeadline: times.Duration(l.duration("execute-deadline")),
		DatasetVersion: l.integer("dataset-version"), StoredIndexName: l.text("stored-name"),
	}
	if l.cmd.Name() == "drop" {
		s.Mutation = mutation.Drop
	} else if l.on("replace") {
		s.Mutation = mutation.Replace
	}
	if s.RequestID == "" && !s.DryRun {
		s.RequestID = client.NewRequestID()
	}
	if s.Database, s.Name, err = l.databaseAndTable(); err != nil {
		return s, err
	}
	if s.SchemaContract, err = l.program.TextOrFile("--schema-contract", l.text("schema-contract")); err != nil {
		return s, err
	}
	if s.Properties, err = l.properties(); err != nil {
		return s, err
	}
	if s.IndexName == "" { // today it would be named after its column
		return s, &api.Problem{Code: refuse.CodeInvalid, Detail: "the index's name is empty", Step: remedy.Do("give it a name")}
	}
	s.Table, err = l.dataset()
	return s, err
}

func (l *Line) databaseAndTable() (database, table string, err error) {
	if database, table, _ = strings.Cut(l.text("table"), "."); database == "" || table == "" {
		err = l.program.Usagef("--table %q is not DATABASE.TABLE", l.text("table"))
	}
	return database, table, err
}

func (l *Line) properties() (map[string]string, error) {
	properties := map[string]string{}
	for _, pair := range l.list("property") {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, l.program.Usagef("--property %q is not KEY=VALUE", pair)
		}
		if _, twice := properties[key]; twice {
			return nil, &api.Problem{Code: refuse.CodeInvalid, Detail: fmt.Sprintf("property %q is given more than once", key), Step: remedy.Do("give it once")}
		}
		properties[key] = value
	}
	if l.on("replace") && strings.EqualFold(l.text("type"), string(indextype.IVFPQ)) {
		maps.Copy(properties, lackedVectorDefaults(properties))
	}
	return properties, nil
}

// lackedVectorDefaults returns the old defaults for which there is no property, in any case.
func lackedVectorDefaults[V any](properties map[string]V) map[string]string {
	lacked := maps.Clone(oldVectorDefaults)
	for given := range properties {
		delete(lacked, strings.ToLower(given))
	}
	return lacked
}

func (s oldSubmitted) admitted() string {
	if s.Outcome == intake.SubmissionExisting {
		return fmt.Sprintf("%d was admitted by this very request before", s.Job.ID)
	}
	return fmt.Sprintf("%d is admitted", s.Job.ID)
}

func (s oldSubmitted) lines() []string {
	switch {
	case s.Job != nil:
		return []string{
			fmt.Sprintf("Job %s: %s of %q, %s", s.admitted(), s.Job.Spec.Mutation, s.Job.Target.IndexName, s.Job.State),
			"  request id   " + s.RequestID,
			fmt.Sprintf("  wait for it  lancemaster job wait %d", s.Job.ID),
			fmt.Sprintf("  look at it   lancemaster job show %d", s.Job.ID),
		}
	case s.Outcome != intake.SubmissionDryRun:
		return []string{"Nothing to do: " + s.Detail}
	case len(s.Advice) == 0:
		return []string{"It would be admitted."}
	}
	lines := []string{"Now it would be refused:"}
	for _, x := range s.Advice {
		lines = append(lines, fmt.Sprintf("  %s: %s", x.Code, x.Message))
	}
	return lines
}
