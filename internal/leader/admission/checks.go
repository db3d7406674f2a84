package admission

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// invalid refuses a malformed request. next may be empty where the message says it all.
func invalid(next, format string, args ...any) *refuse.Refusal {
	if next == "" {
		next = "correct it and ask again"
	}
	return &refuse.Refusal{Code: refuse.CodeInvalid, Message: fmt.Sprintf(format, args...), Step: remedy.Do(next)}
}

// checkRequest makes the checks that need nothing but the request and the settings.
func checkRequest(p *plan) error {
	sub := &p.sub
	if sub.Mutation == 0 {
		sub.Mutation = mutation.Create
	}
	if len(sub.RequestID) > safetext.MaxName || !utf8.ValidString(sub.RequestID) {
		return invalid("", "the request id is over %d bytes or not valid UTF-8", safetext.MaxName)
	}
	switch {
	case !sub.Mutation.Valid():
		return invalid("ask for one of "+mutation.Names(), "the mutation is not known")
	case sub.IfNotExists && sub.Mutation != mutation.Create:
		return invalid("", "if_not_exists goes with CREATE only, not with %s", sub.Mutation)
	case sub.IfExists && sub.Mutation != mutation.Drop:
		return invalid("", "if_exists goes with DROP only, not with %s", sub.Mutation)
	}
	deadline, err := executeDeadline(sub.ExecuteDeadline, p.settings)
	if err != nil {
		return err
	}
	p.spec = job.Spec{
		Mutation: sub.Mutation, IfNotExists: sub.IfNotExists, IfExists: sub.IfExists,
		MaxNumPartitions: p.settings.MaxNumPartitions, MaxNumSubVectors: p.settings.MaxNumSubVectors,
		ExecuteDeadline: deadline, Engine: sub.Engine,
	}
	if refusal := cmp.Or(p.takeOptions(), transition.CheckEngine(p.spec), sub.Pin.CheckJob(sub.Mutation), sub.Where.Check(sub.Mutation)); refusal != nil {
		return refusal
	}
	if err := takeIntegrity(p); err != nil {
		return err
	}
	if sub.Mutation.Upkeep() {
		if err := checkUpkeep(p); err != nil {
			return err
		}
	}
	if refusal := transition.CheckOlderThan(job.LeastRetention(p.settings), p.spec); refusal != nil {
		return refusal
	}
	if sub.Mutation.Builds() {
		return checkText("column", sub.Column)
	}
	if sub.IndexType != "" || sub.Column != "" || len(sub.Properties) > 0 {
		return invalid("leave them out", "%s takes no index type, column or properties", sub.Mutation)
	}
	return nil
}

// takeOptions gives the job the request's options and origin.
func (p *plan) takeOptions() *refuse.Refusal {
	if p.sub.Routine != (job.Routine{}) && p.sub.Origin.Rule == "" {
		return invalid("leave it out", "only a rule's job has a routine")
	}
	p.spec.Options = p.sub.Options
	p.spec.OldestReader = 0       // guardReaders decides
	if !p.sub.Mutation.Upkeep() { // the API takes these with a build or a drop, too
		p.spec.OlderThan, p.spec.FreshHandles = 0, false
	}
	p.spec.Origin = p.sub.Origin
	return nil
}

func checkText(what, value string) error {
	switch {
	case value == "":
		return invalid("name the "+what, "the %s is missing", what)
	case len(value) > safetext.MaxName:
		return invalid("", "the %s is %d bytes long; the limit is %d", what, len(value), safetext.MaxName)
	case !utf8.ValidString(value):
		return invalid("", "the %s is not valid UTF-8", what)
	case strings.ContainsFunc(value, unicode.IsControl):
		return invalid("", "the %s has control characters", what)
	}
	return nil
}

func executeDeadline(asked times.Duration, s settings.Settings) (times.Duration, error) {
	switch {
	case asked == 0:
		return times.Duration(s.ExecuteDeadline), nil
	case asked < 0:
		return 0, invalid("", "the execute deadline is negative")
	case time.Duration(asked) > s.MaxExecuteDeadline:
		return 0, invalid("ask for less, or raise the setting dispatch.max_execute_deadline",
			"the execute deadline of %s is over the limit of %s", asked, times.FormatDuration(s.MaxExecuteDeadline))
	}
	return asked, nil
}

// nameIndex takes the index's name from the request, else from its column, as Lance does.
func nameIndex(p *plan, column string) error {
	name := p.sub.IndexName
	if name == "" && column == "" {
		return invalid("give it", "the index name is missing")
	}
	if name == "" {
		name = column + "_idx"
		if len(name) > indextype.MaxIndexName {
			return invalid("give a shorter name for the index", "the name that follows from the column has %d bytes; the limit is %d", len(name), indextype.MaxIndexName)
		}
	}
	if err := indextype.CheckName(name); err != nil {
		return err
	}
	p.target.IndexName, p.target.IndexKey = name, indextype.NormalizeName(name)
	return nil
}

// checkLocal refuses a dataset on a local disk where it could mean another
// directory on another master. Which backends see it is looked at when the job is sent.
func (s *Service) checkLocal(p *plan) error {
	if uri.Scheme(p.target.Locator) != "file" {
		return nil
	}
	const refused = "a file: table is refused here: "
	switch {
	case !p.settings.LocalDatasetsAllowed:
		return refuse.New(refuse.CodeLocalDataset, refused+"setting local_datasets.allowed is false",
			remedy.Run("where master and worker share one disk, allow it with", remedy.Lancemaster("settings", "set", "local_datasets.allowed=true")))
	case s.members() != 1:
		return refuse.With(refuse.CodeLocalDataset, refused+"the cluster has more than one member, and a path may mean another directory on each",
			"put the table on an object store")
	}
	return nil
}
