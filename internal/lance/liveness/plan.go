package liveness

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Terms are what a cleanup goes by, beside the files of its table.
type Terms struct {
	At           time.Time            `json:"-"`
	Retention    time.Duration        `json:"retention_ns"`
	OrphanAge    *time.Duration       `json:"orphan_age_ns"` // orphans go once none was written for so long; nil: each after [OrphanAge]
	JobsFrom     int64                `json:"jobs_from"`     // jobs need this version and all later ones; 0: none
	HandlesFrom  int64                `json:"handles_from"`  // likewise open handles
	Lent         []int64              `json:"lent"`          // versions that clones need
	OldestReader readers.LanceVersion `json:"oldest_reader"` // 0: the oldest that the table shows
	Opened       int64                `json:"opened"`        // a version that the caller has open, so later ones may be arriving

	// Only lists the versions that may go, whatever their age. If it is nil, the retention decides. Retired versions go anyway.
	Only []int64 `json:"only"`
	// ByLance asks what Lance's own cleanup may delete if it removes the versions in Only. Roots keep files then, and nothing else.
	ByLance         bool `json:"-"`
	Erases          bool `json:"erases"`
	ThroughDynamoDB bool `json:"through_dynamodb"`

	sample        int  // a preview reads about twice as many manifests of a long history; 0: all are read
	besideCleanup bool // nothing is deleted by this plan, so a manifest that has gone counts as not read
}

// ErrChanged says that a table was replaced, or that another cleanup has removed versions, while a plan relied on them.
var ErrChanged = errors.New("somebody else has cleaned up or replaced the table meanwhile")

// DamageError says that a file cannot be understood, so that it is not known which others it needs.
type DamageError struct {
	Path string
	Err  error
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("%s is damaged, so it is not known what it keeps: %v", safetext.ShortQuote(e.Path), e.Err)
}

// Plan says which versions and files of a table go. Once it is made, it can only come to keep more. It is not safe for use by
// several goroutines.
type Plan struct {
	terms Terms
	listing
	history
	refs     []reference
	repairs  []repairRecord
	roots    []string          // the manifests of the other roots that have been read
	kept     map[string]Keeper // the units that those name, and others that stay without a version
	keepers  map[string]Keeper // of each unit that any root or version names; nil if that is outdated
	retained int64             // this version and all later ones are within the retention
}

// Make lists a table, reads its versions and its other roots, and decides what they keep. [Plan.KeepReturned] and
// [Plan.KeepWitnesses] complete the plan of a cleanup.
func Make(ctx context.Context, in tablefs.Folder, terms Terms) (*Plan, error) {
	p := &Plan{terms: terms, kept: map[string]Keeper{}}
	if err := p.list(ctx, in, terms.sample > 0); err != nil {
		return nil, err
	}
	var unreadRefs, err error
	p.refs, unreadRefs = readReferences(ctx, in, lance.RefsDir, p.Files)
	if p.repairs, err = readRepairs(ctx, in, p.Files); err != nil {
		return nil, err
	}
	if err := p.readVersions(ctx, in); err != nil {
		return nil, err
	}
	p.keepByTerms()
	if err := p.readRoots(ctx, in, p.Files); err != nil {
		return nil, err
	}
	if unreadRefs != nil && (len(p.Going()) > 0 || len(p.Dead().Unnamed) > 0) {
		return nil, unreadRefs
	}
	p.keepReferenced()
	if terms.Opened > 0 && len(p.Dead().Unnamed) > 0 { // a store may have listed a file after the manifests, and so missed its version
		return p, p.Recheck(ctx, in, terms.At)
	}
	return p, nil
}

// keepByTerms gives the versions the keepers that follow from the terms. A retired version is gone already, so only a root brings
// it back.
func (p *Plan) keepByTerms() {
	t := &p.terms
	p.retained = p.firstRetained(t.At.Add(-t.Retention))
	_, maybeTagged := p.lostTags()
	only := setOf(t.Only)
	for _, v := range p.versions {
		if v.Retired {
			continue
		}
		v.keepIf(t.Only != nil && !only[v.Number], findings)
		if !t.ByLance {
			v.keepIf(v.Number <= maybeTagged, lostTags)
			v.keepIf(t.JobsFrom > 0 && v.Number >= t.JobsFrom, jobs)
			v.keepIf(t.HandlesFrom > 0 && v.Number >= t.HandlesFrom, handles)
			v.keepIf(t.Only == nil && v.Number >= p.retained, retention)
		}
	}
	p.keep(newest, p.last().Number)
	if !t.ByLance {
		p.keep(clones, t.Lent...)
	}
}

func (p *Plan) keepReferenced() {
	for _, r := range p.refs {
		if r.isTag {
			p.keep(tags, r.onMain())
		} else {
			p.keep(branches, r.onMain())
		}
	}
}

// Recheck takes in the versions, tags, branches and other roots that have come since the table was last read.
func (p *Plan) Recheck(ctx context.Context, in tablefs.Folder, now time.Time) error {
	p.terms.At = now
	files, err := p.listRoots(ctx, in)
	if err != nil {
		return err
	}
	if err := p.readNewVersions(ctx, in, files); err != nil {
		return err
	}
	if err := p.readRoots(ctx, in, files); err != nil {
		return err
	}
	refs, err := readReferences(ctx, in, lance.RefsDir, files)
	if err != nil && (len(p.Going()) > 0 || len(p.Dead().Unnamed) > 0) {
		return err
	}
	p.refs = refs
	p.keepReferenced()
	return nil
}

// Keep lets versions stay after all.
func (p *Plan) Keep(versions ...int64) { p.keep(findings, versions...) }

func (p *Plan) keep(why Keeper, versions ...int64) {
	for _, number := range versions {
		if v := p.version(number); v != nil && v.keeper&why != why {
			v.keeper |= why
			p.keepers = nil
		}
	}
}

func (p *Plan) keepFile(why Keeper, path string) {
	if unit := lance.Unit(path); p.kept[unit]&why != why {
		p.kept[unit] |= why
		p.keepers = nil
	}
}

// Going returns the versions that go, ascending. Some of them may be retired already.
func (p *Plan) Going() []int64 {
	return p.numbers(func(v *Version) bool { return v.keeper == 0 })
}

// Retained returns the oldest version that is within the retention.
func (p *Plan) Retained() int64 { return p.retained }

// Roots returns the manifests that keep files beside those of the table's own versions, in the order in which they were found.
func (p *Plan) Roots() []string { return p.roots }

// weigh returns the keepers of each unit that is named anywhere.
func (p *Plan) weigh() map[string]Keeper {
	if p.keepers != nil {
		return p.keepers
	}
	p.keepers = make(map[string]Keeper, len(p.Files))
	type run struct {
		last   int64
		keeper Keeper
	}
	var runs []run // of versions with the same keepers; there are few
	for _, v := range p.versions {
		if n := len(runs); n == 0 || runs[n-1].keeper != v.keeper {
			runs = append(runs, run{keeper: v.keeper})
		}
		runs[len(runs)-1].last = v.Number
	}
	for _, s := range p.spans {
		var keeper Keeper
		for _, r := range runs[sort.Search(len(runs), func(i int) bool { return runs[i].last >= s.first }):] {
			keeper |= r.keeper
			if r.last >= s.last {
				break
			}
		}
		for _, unit := range s.units {
			p.keepers[unit] |= keeper
		}
	}
	for unit, keeper := range p.kept {
		p.keepers[unit] |= keeper
	}
	return p.keepers
}

// keeperOf says what keeps a file, and whether anything names it at all.
func (p *Plan) keeperOf(path string) (keeper Keeper, named bool) {
	keepers := p.weigh()
	keeper, named = keepers[lance.Unit(path)]
	if strings.Contains(path, "%") { // in an object store, Lance escapes a name that an application has chosen
		also, isNamed := keepers[lance.Unit(unescaped(path))]
		return keeper | also, named || isNamed
	}
	return keeper, named
}

// IsNamed reports whether a version that stays, or another root, names a file. The file need not have been listed.
func (p *Plan) IsNamed(path string) bool {
	keeper, _ := p.keeperOf(path)
	return keeper != 0
}

// ofLance matches the files that manifests or rows can name, and the temporary files that become such.
var ofLance = regexp.MustCompile(`^(data/[^/]+\.lance|data/[^/]+/[^/]+\.blob|_deletions/[^/]+\.(arrow|bin)|_transactions/[^/]+\.txn|` +
	`_indices/[0-9a-f-]{36}/.+|_blobs/[0-9a-f-]{36}\.blob|` +
	`(data|data/[^/]+|_blobs|_deletions|_transactions|_versions)/(\.tmp[^/]+|[^/]+#\d+))$`)

// Dead lists the files that nothing keeps, without the manifests. Rows may still refer to the blobs among them.
type Dead struct {
	Released []tablefs.Entry // only versions that go have named them
	Unnamed  []tablefs.Entry // no version names them; see [Plan.Orphans]
}

// Dead sorts the files that the table had when the plan was made.
func (p *Plan) Dead() (dead Dead) {
	for _, f := range p.Files {
		switch keeper, named := p.keeperOf(f.Path); {
		case keeper != 0:
		case named && (f.Size > 0 || ofLance.MatchString(f.Path)): // some stores list a folder as an empty file
			dead.Released = append(dead.Released, f)
		case !named && ofLance.MatchString(f.Path):
			dead.Unnamed = append(dead.Unnamed, f)
		}
	}
	return dead
}

func setOf[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}

func ascending(versions []int64) []int64 {
	slices.Sort(versions)
	return slices.Compact(versions)
}
