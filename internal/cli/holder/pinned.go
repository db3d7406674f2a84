package holder

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/lance/source/namespace"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
)

const (
	// cloneSearchTime bounds the search for clones. Those that it has found by then count.
	cloneSearchTime = 30 * time.Second
	// sweepTime bounds the removal of lapsed pins, which a command does on its way.
	sweepTime = 2 * time.Minute
)

// Pinned is the table of a command on pins. This process reaches its files, or else a master knows it by its name.
type Pinned struct {
	Master *client.Client // nil: it was given by a path, a URI or a URL
	Name   string         // as the master, or another command, takes it

	session *local.Session
	began   time.Time
	table   pins.Table
	reader  inspect.Reader
	clones  func(context.Context) discover.Survey
}

// FindPinned returns the table that a user has written. The session's limit runs from here on, for all steps together.
func FindPinned(ctx context.Context, s *local.Session, arg, holder string) (*Pinned, error) {
	p := &Pinned{Name: arg, session: s, began: time.Now()}
	p.table = pins.Table{Table: holdfile.Table{Files: &p.reader.FS}, Holder: holder}
	if strings.TrimSpace(arg) == "" { // a script's unset variable
		return nil, exit.Usagef("TABLE is empty; name a table")
	}
	return p, p.Retry(ctx, func(ctx context.Context) error {
		if catalog.IsHTTP(arg) {
			return p.findInNamespace(ctx, arg)
		}
		return p.find(ctx, arg)
	})
}

func (p *Pinned) find(ctx context.Context, arg string) error {
	if err := p.session.Options.CheckFor(local.Folder(arg)); err != nil {
		return err
	}
	if (&rule.Rule{Tables: arg}).Pattern() && !local.IsFolder(arg) {
		return exit.Usagef("a pin is of one table, and %s is a pattern", arg)
	}
	args := &arguments{host: p.session.Host, remote: p.session.Remote, mustExist: true}
	if err := args.add(ctx, arg); err != nil {
		return err
	}
	if len(args.names) > 0 {
		p.Master = args.master
		p.Name = args.names[0]
		return nil
	}
	place := args.places[0]
	tables, _, err := place.tables(ctx, discover.NewFinder(&p.reader), discover.Effort{})
	if len(tables) == 0 && err == nil && !place.Folder.OnDisk() && !place.Folder.IsTable() { // a URI may lack the suffix, too
		tables, _, err = Place{Folder: place.Folder + lance.Suffix}.tables(ctx, discover.NewFinder(&p.reader), discover.Effort{})
	}
	switch {
	case err != nil:
		return err
	case len(tables) == 0:
		return place.Folder.NoTables()
	case len(tables) > 1:
		return exit.Usagef("a pin is of one table, and %s has %d; name one, such as %s", place, len(tables), local.Folder(tables[0]))
	}
	p.at(tables[0])
	return nil
}

// at takes the table at a locator, with this machine's credentials. Its clones are looked for in the folder around it.
func (p *Pinned) at(locator string) {
	p.table.Locator = locator
	p.clones = func(ctx context.Context) discover.Survey {
		return discover.NewFinder(&p.reader).Clones(ctx, string(namespaceOf(local.Folder(locator))), nil)
	}
}

// findInNamespace takes a table of a REST catalog, with the key that a master would use.
func (p *Pinned) findInNamespace(ctx context.Context, arg string) error {
	s := *p.session
	if len(s.Options.Catalog) == 0 { // without any, a session leaves it to a journal where the catalog's URL ends
		s.Options.Catalog = []catalog.Option{{Key: catalog.OptionRESTFollow, Value: "true"}}
	}
	if err := s.Enter(ctx, arg); err != nil {
		return err
	}
	c, err := s.RESTCatalog()
	if err != nil {
		return err
	}
	env := source.Env{
		Catalogs: func() []*catalog.Catalog { return []*catalog.Catalog{c} },
		Secrets:  dispatch.NewReferences(), Reader: &p.reader, Finder: discover.NewFinder(&p.reader),
	}
	tables := namespace.New(env, c)
	if c.Root == string(s.Folder) {
		if _, err := tables.Try(ctx); err != nil {
			return err
		}
		return exit.Usagef("a pin is of one table; name it as URL/NAMESPACE/TABLE.lance")
	}
	found, err := tables.Resolve(ctx, strings.TrimSuffix(string(s.Folder), lance.Suffix)+lance.Suffix)
	if err != nil {
		return err
	}
	if found.Aside.Code != "" {
		return &exit.Error{Status: exit.Failed, Why: found.Aside}
	}
	p.table.Locator = found.Locator
	p.table.Access = func(ctx context.Context, work func(map[string]string) error) error {
		_, err := source.Read(ctx, tables, job.Target{Locator: found.Locator}, func(a source.Access) (none struct{}, _ error) { return none, work(a.Options) })
		return err
	}
	p.clones = func(ctx context.Context) discover.Survey { return tables.Clones(ctx, discover.Survey{}) }
	return nil
}

// locate asks the master where a name leads, and whether the caller may pin that table.
func (p *Pinned) locate(ctx context.Context, r pin.Request) error {
	r.For = max(r.For, times.Duration(time.Second))
	answer, err := p.Master.Submit(ctx, intake.Submission{Mutation: mutation.Pin, Table: p.Name, Options: job.Options{Pin: r}, DryRun: true})
	if err != nil {
		return err
	}
	if answer.Job == nil {
		return exit.With(exit.Failed, "the master does not say where %s is", p.Name).Next("name the table by its path or URI")
	}
	p.at(answer.Job.Target.Locator)
	_, err = p.reader.Open(ctx, p.table.Locator, nil)
	if code := lance.CodeOf(err); (code == lance.DatasetMissing || code == lance.Unreadable) && !lance.StoreDown(err) {
		return exit.With(exit.Failed, "a pin's command keeps a lease file in the table, which this machine cannot reach: %v", err).
			Next("give this machine credentials for the store, name the table by the URL of its REST catalog, or pin it with --for and without a command")
	}
	return nil
}

// URI is where Lance opens the table.
func (p *Pinned) URI() string { return local.Folder(p.table.Locator).String() }

// Left is the rest of the time limit.
func (p *Pinned) Left() time.Duration { return p.session.Limit - time.Since(p.began) }

// Retry repeats a step while it meets an outage, or another job on the table's pins, until the time limit.
func (p *Pinned) Retry(ctx context.Context, try func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, p.Left())
	defer cancel()
	told := false
	tell := func(what string) {
		if !told && time.Since(p.began) >= quietWait {
			told = true
			p.session.Warn("note: waiting: %s", what)
		}
	}
	p.table.Waits = func(waited time.Duration) {
		if waited >= quietWait {
			tell(holdfile.ErrBusy.Error())
		}
	}
	last, next := "the store or the master has not answered", "try again"
	for limited.Err() == nil {
		err := try(limited)
		what, step := outage(err)
		switch {
		case errors.Is(err, holdfile.ErrBusy):
			last = holdfile.ErrBusy.Error()
		case hasCode(err, refuse.CodeFenceHeld):
			last = "another job is changing the table's pins"
		case what != "":
			last = what
			next = step
		case err == nil || limited.Err() == nil:
			return p.explain(err)
		}
		tell(last)
		select {
		case <-limited.Done():
		case <-time.After(min(grantPoll+time.Since(p.began)/10, quietWait)):
		}
	}
	if ctx.Err() != nil {
		return exit.With(exit.Failed, "the wait was interrupted")
	}
	return exit.With(exit.TimedOut, "the time limit of %s has passed: %s", times.Duration(p.session.Limit), last).Next(next + ", or give a longer --timeout")
}

// explain gives an error of the table its next step.
func (p *Pinned) explain(err error) error {
	if refusal, ok := errors.AsType[*refuse.Refusal](err); ok {
		why := reason.Reason{Detail: refusal.Message, Step: refusal.For(p.Name)}
		if refusal.Code == refuse.CodeReaderTooOld {
			why.Code = reason.ReaderTooOld
		}
		return &exit.Error{Status: exit.NotCommitted, Why: why}
	}
	if step := lance.NextOf(err); step.Next != "" {
		return &exit.Error{Status: exit.Failed, Why: reason.Reason{Detail: err.Error(), Step: step}}
	}
	return err
}

// needed implements [pins.Needed] with the clones that can be found from here.
func (p *Pinned) needed(ctx context.Context) (versions []int64, err error) {
	search, cancel := context.WithTimeout(ctx, cloneSearchTime)
	defer cancel()
	clones := p.clones(search).Clones
	read := func(options map[string]string) error {
		versions, err = liveness.Pinned(ctx, &p.reader.FS, p.table.Locator, options, clones)
		return err
	}
	if p.table.Access == nil {
		err = read(nil)
	} else {
		err = p.table.Access(ctx, read)
	}
	return versions, err
}

// sweep removes the lapsed pins, and says so. A failure leaves them to the next run.
func (p *Pinned) sweep(ctx context.Context, own ...string) {
	ctx, cancel := context.WithTimeout(ctx, min(sweepTime, p.session.Limit))
	defer cancel()
	table := p.table
	table.Waits = nil
	swept, err := table.Expire(ctx, p.needed, own...)
	if len(own) == 1 && len(swept.Removed) == 1 && swept.Removed[0] == own[0] { // as expected
		swept.Removed = nil
	}
	if said := swept.String(); said != "" {
		p.session.Warn("note: %s", said)
	}
	if err != nil {
		p.session.Warn("warning: lapsed pins are left to the next run: %v", err)
	}
}

// List returns the table's pins.
func (p *Pinned) List(ctx context.Context) (list pins.TablePins, _ error) {
	err := p.Retry(ctx, func(ctx context.Context) (err error) {
		if p.Master != nil {
			list, err = p.Master.Pins(ctx, p.Name)
		} else {
			list, err = p.table.List(ctx)
		}
		return err
	})
	return list, err
}

// Take creates or extends a pin without a command, in a table that has no master here.
func (p *Pinned) Take(ctx context.Context, r pin.Request) (pins.Taken, error) {
	claim, taken, err := p.claim(ctx, r, 0)
	if claim != nil {
		claim.Drop(ctx)
	}
	if err == nil && r.Extend {
		p.sweep(ctx)
	}
	return taken, err
}

// claim takes a pin. Lapsed ones go first, since one of them may have its name. The claim must be dropped, also after an error.
func (p *Pinned) claim(ctx context.Context, r pin.Request, margin time.Duration) (claim *pins.Claim, taken pins.Taken, _ error) {
	if !r.Extend {
		p.sweep(ctx)
	}
	err := p.Retry(ctx, func(ctx context.Context) (err error) {
		if claim == nil {
			claim = p.table.Claim(r)
		}
		taken, err = claim.Take(ctx, margin)
		return err
	})
	for _, warning := range taken.Warnings {
		p.session.Warn("warning: %s", warning)
	}
	return claim, taken, err
}

// Release removes a pin from a table that has no master here.
func (p *Pinned) Release(ctx context.Context, r pin.Request) error {
	var needed pins.Needed
	if !r.Force {
		needed = p.needed
	}
	err := p.Retry(ctx, func(ctx context.Context) error {
		_, err := p.table.Release(ctx, r.Name, needed)
		return err
	})
	if err == nil {
		p.sweep(ctx)
	}
	return err
}
