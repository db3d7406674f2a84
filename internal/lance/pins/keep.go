package pins

import (
	"context"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Keep has a claim's tag last at least for a margin, and creates it again if it was removed. A refusal says that the pin no longer
// keeps the version as it was taken.
func (c *Claim) Keep(ctx context.Context, margin time.Duration) (restored bool, _ error) {
	name, version, requested := c.request.Name, c.version, c.requested
	w, err := holdfile.Locked(ctx, c.table.lock(c.lease), func(ctx context.Context, turn holdfile.Turn) (written, error) {
		t, err := readTag(ctx, turn, name)
		switch {
		case err != nil:
			return written{}, err
		case t == nil:
			return create(ctx, turn, name, version, requested, turn.Now.Add(margin))
		case !t.isPin() || t.version != version || t.branch != "":
			return written{}, refuse.With(refuse.CodeAlreadyExists, "somebody has moved or replaced the tag "+name, "")
		case t.keepUntil(requested, turn.Now.Add(margin)):
			err = turn.Writer.Replace(ctx, tagPath(name), t.encode())
		}
		return written{tag: t, now: turn.Now}, err
	})
	if err != nil {
		return false, err
	}
	c.note(w)
	if c.created = c.created || w.created; !c.created {
		return false, nil
	}
	files, err := c.whole(ctx)
	if err != nil {
		return false, err
	}
	c.created = false
	return true, c.checkSame(files)
}

// Check refuses a claim whose version is gone, or has other files than when it was taken.
func (c *Claim) Check(ctx context.Context) error {
	version := c.version
	files, err := read(ctx, c.table, func(ctx context.Context, in tablefs.Folder) (contents, error) { return readContents(ctx, in, version) })
	if err != nil {
		return err
	}
	return c.checkSame(files)
}

func (c *Claim) checkSame(files contents) error {
	if files.digest() != c.digest {
		return refuse.With(refuse.CodeWrongState, fmt.Sprintf("version %d has other files now, as after an erasure", c.version), "")
	}
	return nil
}

// End removes the lease. The last of a pin's claims also takes back the margin, and reports whether the pin has lapsed by that.
func (c *Claim) End(ctx context.Context) (lapsed bool, _ error) {
	return holdfile.Locked(ctx, c.table.lock(c.lease), func(ctx context.Context, turn holdfile.Turn) (bool, error) {
		t, shown, err := c.find(ctx, turn)
		if err != nil {
			return false, err
		}
		isLast := t != nil && t.isPin() && shown.State != Running
		if isLast && t.requested.Before(t.expires) {
			t.expires = t.requested
			if err := turn.Writer.Replace(ctx, tagPath(t.name), t.encode()); err != nil {
				return false, err
			}
		}
		// Under the lock, or each of two claims that end together would leave the rest to the other.
		return isLast && !turn.Now.Before(t.expires), c.lease.Release(ctx)
	})
}
