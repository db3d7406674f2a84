package pins

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// The first releases of Lance whose cleanups pass over an old tag: that within optimize(), and that within commits.
var optimizeSparesTags, autoCleanupSparesTags = readers.Lance(14, 0), readers.Lance(15, 0)

// settleTime lets a cleanup that has read the tags just before ours was written show what it removes.
const settleTime = 2 * time.Second

// Table is one whose pins are changed. Its methods refuse with a *refuse.Refusal, whose step may lack the table's name.
type Table struct {
	holdfile.Table
	Holder string
	Waits  func(time.Duration) // see [holdfile.Lock]
}

func (t Table) lock(lease *holdfile.Lease) holdfile.Lock {
	return holdfile.Lock{Table: t.Table, Holder: t.Holder, Lease: lease, Waits: t.Waits}
}

// read reads something of the table, without a lock.
func read[T any](ctx context.Context, t Table, work func(context.Context, tablefs.Folder) (T, error)) (T, error) {
	return holdfile.In(ctx, t.Table, tablefs.HistoryTime, func(ctx context.Context, in tablefs.Folder, _ holdfile.Writer) (T, error) {
		return work(ctx, in)
	})
}

// List is [List] by this machine's clock.
func (t Table) List(ctx context.Context) (TablePins, error) {
	list, err := read(ctx, t, func(ctx context.Context, in tablefs.Folder) ([]Pin, error) { return List(ctx, in, time.Now()) })
	return TablePins{Locator: t.Locator, Pins: list}, err
}

// Taken is a pin that keeps its version.
type Taken struct {
	Pin
	Existed  bool // it was joined or extended
	Warnings []string
}

// String says what was done.
func (t Taken) String() string {
	if t.Existed {
		return fmt.Sprintf("the pin %s keeps version %d until %s", t.Name, t.Version, stamp(t.ExpiresAt.Time()))
	}
	return fmt.Sprintf("pinned version %d as %s until %s", t.Version, t.Name, stamp(t.ExpiresAt.Time()))
}

// Take creates a pin, or extends the one of that name. Its version is whole then, or else no tag is left of the call.
func (t Table) Take(ctx context.Context, r pin.Request) (Taken, error) {
	c := t.Claim(r)
	defer c.Drop(ctx)
	return c.Take(ctx, 0)
}

// Claim is one process's interest in a pin, with its lease file. Only Renew may be called beside another method.
type Claim struct {
	table   Table
	request pin.Request
	lease   *holdfile.Lease

	created   bool // its tag is ours, and its version has not been found whole yet
	version   int64
	digest    [sha256.Size]byte
	requested time.Time // by the store's clock
	locked    time.Time // when it last had the lock, and so a fresh lease, by this machine's wall clock
	covered   time.Time // when the tag expires, by the same clock
}

// Claim returns one that is not taken yet. Drop must follow.
func (t Table) Claim(r pin.Request) *Claim {
	content := holdfile.Content{Pin: r.Name, Holder: t.Holder, SinceMS: time.Now().UnixMilli()}
	return &Claim{table: t, request: r, lease: &holdfile.Lease{Files: t.Files, Table: t.Locator, Access: t.Access, ID: holdfile.NewID(), Content: content}}
}

// Renew writes the lease file.
func (c *Claim) Renew(ctx context.Context) error { return c.lease.Renew(ctx) }

// Renewed is when Take or Keep has last written the lease file.
func (c *Claim) Renewed() time.Time { return c.locked }

// Covered is the time until which the pin lasts without its lease, by this machine's wall clock.
func (c *Claim) Covered() time.Time { return c.covered }

// Drop removes the lease file, and the tag of a Take that has failed. What is left of either lapses.
func (c *Claim) Drop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), hold.Term/2)
	defer cancel()
	if c.created {
		_, _ = holdfile.Locked(ctx, c.table.lock(nil), c.takeBack)
	}
	if c.lease.TableExists() {
		_ = c.lease.Release(ctx)
	}
}

// takeBack leaves a tag that somebody else has changed or joined meanwhile.
func (c *Claim) takeBack(ctx context.Context, turn holdfile.Turn) (removed bool, _ error) {
	t, shown, err := c.find(ctx, turn)
	if err != nil || t == nil || !t.isPin() || t.version != c.version || !t.requested.Equal(c.requested) || shown.State == Running {
		return false, err
	}
	return true, turn.Writer.Remove(ctx, tagPath(t.name))
}

// find returns the claim's tag or nil, and how it stands without this claim.
func (c *Claim) find(ctx context.Context, turn holdfile.Turn) (*tag, Pin, error) {
	return find(ctx, turn, c.request.Name, c.lease.ID)
}

func find(ctx context.Context, turn holdfile.Turn, name, own string) (*tag, Pin, error) {
	t, err := readTag(ctx, turn, name)
	if err != nil || t == nil {
		return nil, Pin{}, err
	}
	leases, err := holdfile.PinLeases(ctx, turn, turn.Leases)
	return t, t.show(leases, own, turn.Now), err
}

// written is a pin's tag as it was left under the lock.
type written struct {
	*tag
	created bool
	now     time.Time // by the store's clock
}

func (c *Claim) note(w written) {
	c.version = w.version
	c.requested = w.requested
	c.locked = time.Now().Round(0)
	c.covered = c.locked.Add(w.expires.Sub(w.now))
}

// Take is [Table.Take], and keeps the pin at least for a margin. It may be called again after an outage.
func (c *Claim) Take(ctx context.Context, margin time.Duration) (Taken, error) {
	warnings, err := read(ctx, c.table, c.checkClients)
	if err != nil {
		return Taken{}, err
	}
	w, err := holdfile.Locked(ctx, c.table.lock(c.lease), func(ctx context.Context, turn holdfile.Turn) (written, error) {
		return c.write(ctx, turn, margin)
	})
	if err != nil {
		return Taken{}, err
	}
	c.note(w)
	c.created = c.created || w.created
	files, err := c.whole(ctx)
	if err != nil {
		return Taken{}, err
	}
	taken := Taken{Pin: w.show(nil, "", w.now), Existed: !c.created, Warnings: warnings}
	c.digest = files.digest()
	c.created = false
	return taken, nil
}

// checkClients refuses a new pin that would break the application, and warns of a lesser effect.
func (c *Claim) checkClients(ctx context.Context, in tablefs.Folder) (warnings []string, _ error) {
	if _, err := newestVersion(ctx, in); err != nil {
		return nil, err
	}
	existing, err := readTag(ctx, in, c.request.Name)
	if err != nil || existing != nil || c.request.Extend {
		return nil, err
	}
	if !c.request.AcceptClientBugs {
		call, err := inspect.OldOptimize(ctx, in, optimizeSparesTags, time.Now())
		if err != nil {
			return nil, err
		}
		if call != nil {
			why := fmt.Sprintf("version %d is from an optimize() of %s, and that call fails once a pinned version is older than its retention, by default 7 days", call.Version, call.Writer)
			return nil, refuse.With(refuse.CodeReaderTooOld, why, "upgrade the application to lancedb 0.41 or newer, or stop calling optimize(); then, or to pin all the same, give --accept-client-bugs")
		}
	}
	list, err := inspect.ListManifests(ctx, in, recentVersions)
	if err != nil {
		return nil, err
	}
	last, err := inspect.LastForeign(ctx, in, list)
	if last != nil && last.AutoCleanup && last.Writer.Before(autoCleanupSparesTags) {
		warnings = append(warnings, fmt.Sprintf("once the pinned version is older than %s, the automatic cleanup of %s logs an error and removes nothing; writes go on",
			lance.RetentionKey, last.Writer))
	}
	return warnings, err
}

// recentVersions are searched for the application's last write.
const recentVersions = 64

// write creates or extends the tag.
func (c *Claim) write(ctx context.Context, turn holdfile.Turn, margin time.Duration) (written, error) {
	r := c.request
	requested, expires := turn.Now.Add(time.Duration(r.For)), turn.Now.Add(margin)
	t, shown, err := c.find(ctx, turn)
	if err != nil {
		return written{}, err
	}
	if t == nil && r.Extend {
		return written{}, noPin(r.Name)
	}
	if t != nil && !t.isPin() {
		return written{}, notAPin(r.Name, "choose another name")
	}
	version, err := c.wanted(ctx, turn, t != nil && (r.Extend || shown.State != Lapsed), shown.Version)
	if err != nil {
		return written{}, err
	}
	if t == nil {
		return create(ctx, turn, r.Name, version, requested, expires)
	}
	if t.branch != "" || t.version != version {
		why := fmt.Sprintf("the pin %s keeps version %d, not %d, and is %s", r.Name, t.version, version, shown.State)
		return written{}, refuse.New(refuse.CodeAlreadyExists, why,
			remedy.Run("choose another name, or release it with", remedy.Lancemaster("pin", "release", remedy.Table, r.Name)))
	}
	if _, err := manifestSize(ctx, turn, version); errors.Is(err, fs.ErrNotExist) {
		return written{}, gone(version).Then(remedy.Run("release its pin with", remedy.Lancemaster("pin", "release", remedy.Table, r.Name)))
	}
	if t.keepUntil(requested, expires) {
		err = turn.Writer.Replace(ctx, tagPath(r.Name), t.encode())
	}
	return written{tag: t, now: turn.Now}, err
}

// wanted returns the version that the request asks for. Without one, it joins a pin that stands, or else takes the newest.
func (c *Claim) wanted(ctx context.Context, in tablefs.Folder, stands bool, pinned int64) (int64, error) {
	switch r := c.request; {
	case r.Version != 0:
		return r.Version, nil
	case r.Tag != "":
		return versionOfTag(ctx, in, r.Tag)
	case stands:
		return pinned, nil
	}
	return newestVersion(ctx, in)
}

func versionOfTag(ctx context.Context, in tablefs.Folder, name string) (int64, error) {
	t, err := readTag(ctx, in, name)
	switch {
	case err != nil:
		return 0, err
	case t == nil || t.version == 0:
		return 0, refuse.With(refuse.CodeNotFound, "the table has no tag "+name+" that names a version", "give a version's number, or the name of a tag")
	case t.branch != "":
		return 0, refuse.With(refuse.CodeInvalid, "the tag "+name+" is on a branch, and only versions of main can be pinned", "use that tag itself, which does not expire")
	}
	return t.version, nil
}

// create writes a new tag, and never replaces one.
func create(ctx context.Context, turn holdfile.Turn, name string, version int64, requested, expires time.Time) (written, error) {
	size, err := manifestSize(ctx, turn, version)
	if errors.Is(err, fs.ErrNotExist) {
		err = gone(version)
	}
	if err != nil {
		return written{}, err
	}
	t := newTag(name, version, size, turn.Now)
	t.keepUntil(requested, expires)
	err = turn.Writer.Create(ctx, tagPath(name), t.encode())
	if errors.Is(err, fs.ErrExist) { // by an earlier try of the same request, or by the application
		t, err = readTag(ctx, turn, name)
		if err == nil && (t == nil || !t.isPin() || t.version != version) {
			err = notAPin(name, "choose another name")
		}
	}
	return written{tag: t, created: true, now: turn.Now}, err
}

// whole returns the files of the pinned version, once no cleanup that has missed the tag can be seen to remove it.
//
// No cleanup removes the newest version, so one that still is the newest is safe. Ours retires the manifest of any other before it
// reads the tags again. Lance's own reads them only once, so there the pause and the listing are all that can be done.
func (c *Claim) whole(ctx context.Context) (contents, error) {
	version := c.version
	return read(ctx, c.table, func(ctx context.Context, in tablefs.Folder) (contents, error) {
		newest, err := newestVersion(ctx, in)
		if err != nil {
			return nil, err
		}
		if newest == version {
			return readContents(ctx, in, version)
		}
		select {
		case <-time.After(settleTime):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		files, err := readContents(ctx, in, version)
		if err == nil {
			err = files.checkPresent(ctx, in, version)
		}
		if err == nil {
			_, err = readContents(ctx, in, version) // the listing may have taken long
		}
		return files, err
	})
}

func noPin(name string) *refuse.Refusal {
	return refuse.New(refuse.CodeNotFound, "the table has no pin "+name, remedy.Run("see its pins with", remedy.Lancemaster("pin", "list", remedy.Table)))
}

func notAPin(name, next string) *refuse.Refusal {
	return refuse.With(refuse.CodeAlreadyExists, "the table has a tag "+name+" that is no pin", next)
}
