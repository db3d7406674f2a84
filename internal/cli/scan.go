package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// worstShown is how many tables are shown to people.
	worstShown = 20
	// redraw is the least time between two progress lines.
	redraw = 100 * time.Millisecond
)

func (a *cli) scanCmd() *cobra.Command {
	var listing bool
	cmd := a.leaf(&cobra.Command{
		Use:   "scan ADDRESS",
		Short: "Say which tables below a folder need maintenance, the worst first",
		Long: `Say which tables below a folder need maintenance, the worst first: missing files, vectors or rows that are in no index,
many small fragments, deleted rows. With each come the commands that help. It also names the tables that are mostly dead
space, and what holds that. ADDRESS is a folder, one table, or an address such as s3://lake/db.

It needs no master and changes nothing. Of each table it reads the manifest and lists the files: in an object store,
up to 10,000 in each folder. For S3 it takes the credentials and the endpoint that the aws command takes, such as
AWS_PROFILE and AWS_ENDPOINT_URL.

The 20 worst tables are shown, with -o wide all that need maintenance. -o json has the numbers of every table.

Exit status: 0 all are healthy, 1 failed or a table could not be read, 2 wrong usage, 3 a table needs maintenance.`,
		Example: `  lancemaster scan ~/tables
  lancemaster scan s3://lake/db --listing
  lancemaster scan s3://lake -o json`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		locator, err := scanLocator(args[0])
		if err != nil {
			return err
		}
		s := scan{cli: a, address: args[0], folder: folder(locator), found: scanned{Tables: []scannedTable{}, Failures: []scanFailure{}}}
		reader := lance.Reader{Whole: true, Audit: true}
		err = reader.Find(ctx, locator, nil, listing, func(found lance.Found) {
			s.add(found)
			s.noteBloated(ctx, found)
		})
		s.found.Space = newDeadSpace(s.deadTables(ctx, s.folder, s.bloated), reclaimCommand(s.folder, ""))
		s.found.Writes = s.findScanningWrites(ctx, &reader)
		s.progress("")
		if err != nil {
			return err
		}
		return s.end()
	})
	cmd.Flags().BoolVar(&listing, "listing", false, "also list all files of each table, to say how much space can be freed")
	return cmd
}

// scanLocator returns the locator of a folder or an address.
func scanLocator(address string) (string, error) {
	if !strings.Contains(address, "://") {
		var err error
		if address, err = filepath.Abs(address); err != nil {
			return "", err
		}
	}
	locator, err := uri.Normalize(address)
	if err != nil {
		return "", usagef("%v", err)
	}
	return locator, nil
}

// scanned is what a scan has found.
type scanned struct {
	Tables   []scannedTable   `json:"tables"` // the worst first
	Failures []scanFailure    `json:"failures"`
	Skipped  []report.Skipped `json:"skipped,omitzero"`
	report.IndexAdvice
	Next   string       `json:"next,omitzero"` // the run that does the maintenance, and builds the missing vector indexes
	Space  *deadSpace   `json:"space,omitzero"`
	Writes *writeAdvice `json:"scanning_writes,omitzero"`
}

type scannedTable struct {
	Table string `json:"table"`
	health.Report
	StoredBytes int64         `json:"stored_bytes,omitempty"`    // of all its files
	Unchecked   bool          `json:"files_unchecked,omitempty"` // some were not looked for
	Problems    []scanProblem `json:"problems"`                  // the worst first
	Refused     []string      `json:"refused,omitempty"`         // what a rule would not do, as far as the manifest tells
	MemWAL      *lance.MemWAL `json:"mem_wal,omitempty"`

	degree  float64  // of the worst problem
	cures   []string // commands, in the order in which to run them
	blocked bool     // it is damaged, and gets no new index
}

type scanProblem struct {
	Text string `json:"text"`
	Next string `json:"next,omitempty"`
}

type scanFailure struct {
	Table string `json:"table"`
	Error string `json:"error"`
}

// scan is a scan that goes on.
type scan struct {
	*cli
	address string
	folder  folder
	bloated []lance.Found // tables that may be mostly dead space
	large   []lance.Found // tables whose history is worth reading
	mu      sync.Mutex
	found   scanned
	ailing  int
	drawn   time.Time
}

// add takes what was found; many call it at once.
func (s *scan) add(found lance.Found) {
	address := found.Locator
	if path, local := uri.LocalPath(address); local {
		address = path
	}
	var t scannedTable
	empty := lance.CodeOf(found.Err) == lance.DatasetMissing && lance.IsEmptyFolder(found.Locator)
	if empty && found.EmptyDatabase { // it may be meant so, and fails no scan
		found.Err = nil
		found.Aside = lance.EmptyFolderAdvice(found.Locator).Line()
	}
	if found.Dataset != nil {
		t = examine(address, found, s.now())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if found.Err != nil {
		why := found.Err.Error()
		if lance.CodeOf(found.Err) == lance.ManifestDamaged {
			why += "; repair it with: " + job.RepairCommand(address).String()
		}
		if empty {
			why += "; " + lance.EmptyFolderAdvice(found.Locator).Line()
		}
		s.found.Failures = append(s.found.Failures, scanFailure{address, why})
		return
	}
	if found.Aside != "" {
		s.found.Skipped = append(s.found.Skipped, report.Skipped{Table: address, Locator: found.Locator, Reason: found.Aside})
		return
	}
	s.found.Tables = append(s.found.Tables, t)
	s.noteLarge(found, t)
	if len(t.Problems) > 0 {
		s.ailing++
	}
	if now := s.now(); now.Sub(s.drawn) >= redraw {
		s.drawn = now
		s.progress(s.summary())
	}
}

// examine says what a table needs: what the default rule would do for it now, if it has a problem.
func examine(address string, found lance.Found, now time.Time) scannedTable {
	plan := planner.For(planner.Input{
		Table: address, Rule: &rule.Rule{}, Manifest: found.Dataset, Evidence: planner.Evidence{StoredBytes: found.Stored, Loss: found.Loss, History: found.History},
		Settings: defaultSettings(), Level: job.CurrentLevel, Now: now,
	})
	t := scannedTable{Table: address, Report: plan.Report, StoredBytes: found.Stored, Unchecked: found.Loss.Partial, Problems: []scanProblem{}}
	t.MemWAL = found.MemWAL
	t.blocked = plan.Blocked.Code != "" || health.NeedsRepair(plan.Problems)
	if loss := planner.Lost(found.Loss, address, plan.Report).Line(); loss != "" {
		t.Problems, t.degree = append(t.Problems, scanProblem{Text: loss}), math.Inf(1)
	}
	command := func(p health.Problem) string {
		c := p.Cure
		if c == health.Repair {
			return job.RepairCommand(address).String()
		}
		if c == health.Index && plan.Blocked.Code == "" {
			return job.CreateCommand(address, p.Column, "").String()
		}
		if c == health.Retarget && plan.Blocked.Code == "" {
			return job.RebuildCommand(address, p.Column, p.Index, indextype.DefaultRecall).String()
		}
		planned := slices.ContainsFunc(plan.Tasks, func(task planner.Chore) bool {
			return strings.EqualFold(task.Mutation.String(), string(c)) && !task.Stuck
		})
		if !planned && (c != health.Cleanup || plan.Blocked.Code != "") { // only the listing knows of files that no version needs
			return ""
		}
		return fmt.Sprintf("lancemaster table %s %s", c, safetext.Quoted(address))
	}
	for _, p := range plan.Problems {
		t.Problems = append(t.Problems, scanProblem{p.For(address).Line(), command(p)})
		t.degree = max(t.degree, p.Degree)
	}
	for _, task := range plan.Tasks {
		if task.Refused {
			t.Refused = append(t.Refused, task.Refusal().Line())
		}
	}
	for _, c := range health.Cures {
		for _, p := range plan.Problems {
			if next := command(p); p.Cure == c && next != "" && !slices.Contains(t.cures, next) {
				t.cures = append(t.cures, next)
			}
		}
	}
	return t
}

var defaultSettings = sync.OnceValue(func() settings.Settings { return job.NewLive().Settings() })

func (s *scan) summary() string {
	needy := fmt.Sprintf("%d need maintenance", s.ailing)
	switch s.ailing {
	case 0:
		if dead := s.found.Space; dead != nil {
			return fmt.Sprintf("%s read, %s of dead space", text.Counted(len(s.found.Tables), "table"), text.Bytes(dead.Dead))
		}
		needy = "none needs maintenance"
		if len(s.found.Unindexed) > 0 {
			needy += ", but searches would gain from an index"
		}
	case 1:
		needy = "1 needs maintenance"
	}
	return fmt.Sprintf("%s read, %s", text.Counted(len(s.found.Tables), "table"), needy)
}

// progress replaces the line that says how far the scan is.
func (s *scan) progress(line string) {
	if isTerminal(s.Err) {
		fmt.Fprintf(s.Err, "\r%s\x1b[K", line)
	}
}

// end shows what was found and makes it the exit status.
func (s *scan) end() error {
	tables, failures := s.found.Tables, s.found.Failures
	slices.SortFunc(tables, func(a, b scannedTable) int {
		return cmp.Or(cmp.Compare(b.degree, a.degree), cmp.Compare(a.Table, b.Table))
	})
	slices.SortFunc(failures, func(a, b scanFailure) int { return cmp.Compare(a.Table, b.Table) })
	slices.SortFunc(s.found.Skipped, func(a, b report.Skipped) int { return cmp.Compare(a.Table, b.Table) })
	s.advise()
	if err := s.print(s.found, s.people); err != nil {
		return err
	}
	for _, f := range failures[:min(len(failures), worstShown)] {
		s.say(f.Error, "")
	}
	switch {
	case len(failures) > worstShown:
		return &statusError{status: exitFailed, message: fmt.Sprintf("%d more could not be read", len(failures)-worstShown), next: "see all with -o json"}
	case len(failures) > 0:
		return &statusError{status: exitFailed}
	case len(tables) == 0 && s.folder.isEmptyTable():
		return s.folder.emptyTableError()
	case len(tables) == 0:
		return &statusError{status: exitFailed, message: "there is no Lance table at or below " + s.address, next: "check the address"}
	case s.ailing > 0:
		return &statusError{status: exitNeedsCare}
	}
	return nil
}

func (s *scan) curable() bool {
	return slices.ContainsFunc(s.found.Tables, func(t scannedTable) bool { return len(t.cures) > 0 })
}

// advise finds the run that cures the tables and indexes the columns that would gain, if there is anything to do.
func (s *scan) advise() {
	first := rule.Rule{Tables: "local/**"} // that of a first run
	for _, t := range s.found.Tables {
		if !t.blocked {
			s.found.AddUnindexed(t.Table, &first, t.Report)
		}
	}
	s.found.GroupUnindexed()
	if !s.curable() && len(s.found.Unindexed) == 0 {
		return
	}
	flags := advisedFlags(first, s.found.IndexAdvice, nil)
	s.found.Next = strings.TrimSpace("lancemaster run " + safetext.Quoted(s.folder.String()) + " " + flags)
}

func (s *scan) people(out *page) {
	notable := slices.DeleteFunc(slices.Clone(s.found.Tables), func(t scannedTable) bool {
		return len(t.Problems)+len(t.Refused) == 0 && t.MemWAL.Empty()
	})
	shown := notable
	if !out.wide {
		shown = shown[:min(len(shown), worstShown)]
	}
	for _, t := range shown {
		fmt.Fprintln(out, clean(t.Table))
		for _, p := range t.Problems {
			fmt.Fprintf(out, "  %s\n", clean(p.Text))
		}
		if !t.MemWAL.Empty() {
			fmt.Fprintf(out, "  MemWAL: %s\n", clean(text.MemWAL(t.MemWAL)))
		}
		for _, refusal := range t.Refused {
			fmt.Fprintf(out, "  refused: %s\n", clean(refusal))
		}
		for _, c := range t.cures {
			fmt.Fprintf(out, "  next: %s\n", clean(c))
		}
		fmt.Fprintln(out)
	}
	if len(s.found.Tables) > 0 {
		fmt.Fprintln(out, s.summary())
	}
	if i := slices.IndexFunc(s.found.Tables, func(t scannedTable) bool { return t.Unchecked }); i >= 0 {
		fmt.Fprintf(out, "not all files were looked for, as in %s; try --listing\n", clean(s.found.Tables[i].Table))
	}
	if more := len(notable) - len(shown); more > 0 {
		fmt.Fprintf(out, "%d of them are not shown; see all with -o wide\n", more)
	}
	gapsText(out, nil, s.found.Skipped)
	s.found.Space.text(out)
	s.found.Writes.text(out)
	if s.found.Next == "" {
		return
	}
	advisedColumnsText(out, s.found.IndexAdvice)
	if s.curable() {
		out.printf("\nThe commands above need a master. To do the maintenance without one: %s\n", s.found.Next)
	} else {
		out.item("next: %s", s.found.Next)
	}
	if _, ruled, _ := s.nearestJournal(s.folder); ruled && len(s.found.Unindexed) > 0 {
		fmt.Fprintln(out, "If an earlier run was given --index, this replaces that list. A run without flags prints the command that keeps it.")
	}
}
