// Package pins keeps versions of a table by Lance tags that expire. Masters only read them; commands and workers change them.
//
// A pin is a tag with an expiry in its metadata. While its command runs it also has a lease file, and it has lapsed once its time
// has passed and no lease is fresh. Each change is made under a [holdfile.Lock], and reads the tag and the leases again there.
package pins

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// The keys in a tag's metadata. Both have a time as in RFC 3339.
const (
	expiresKey = "lancemaster.pin.expires"
	// requestedKey has the time that was asked for, while a command keeps the expiry beyond that.
	requestedKey = "lancemaster.pin.requested"
)

const (
	tagsDir, tagSuffix = lance.RefsDir + "tags/", ".json"
	// maxTags and maxTagBytes bound what is read. A larger file counts as a tag that is no pin.
	maxTags, maxTagBytes = 100_000, 1 << 20
)

// tag is the file of one. Its version is 0 if it is damaged.
type tag struct {
	name    string
	fields  map[string]json.RawMessage // all that the file has, so that a rewrite loses none
	version int64
	branch  string // empty: main
	created time.Time

	metadata           map[string]string
	expires, requested time.Time // zero unless it is a pin
}

func tagPath(name string) string { return tagsDir + name + tagSuffix }

func (t *tag) isPin() bool { return !t.expires.IsZero() }

// parseTag takes what it cannot read for somebody else's tag.
func parseTag(name string, content []byte) *tag {
	var stored struct {
		Branch    string
		Version   uint64
		CreatedAt time.Time
		Metadata  map[string]string
	}
	t := &tag{name: name}
	content = bytes.TrimPrefix(content, []byte("\ufeff")) // an editor may have saved it
	if json.Unmarshal(content, &stored) != nil || json.Unmarshal(content, &t.fields) != nil || stored.Version == 0 || stored.Version > math.MaxInt64 {
		return t
	}
	t.version = int64(stored.Version)
	t.created = stored.CreatedAt
	t.metadata = stored.Metadata
	if stored.Branch != "main" { // as older Java clients store it
		t.branch = stored.Branch
	}
	t.expires, _ = time.Parse(time.RFC3339, t.metadata[expiresKey])
	requested, _ := time.Parse(time.RFC3339, t.metadata[requestedKey])
	t.requested = cmp.Or(requested, t.expires)
	return t
}

// newTag returns one for a version of main, with the fields that Lance writes.
func newTag(name string, version, manifestSize int64, now time.Time) *tag {
	fields := map[string]json.RawMessage{
		"branch": raw(nil), "version": raw(version), "manifestSize": raw(manifestSize), "createdAt": raw(stamp(now)), "updatedAt": raw(stamp(now)),
	}
	return &tag{name: name, fields: fields, version: version, created: now.Truncate(time.Second), metadata: map[string]string{}}
}

func raw(value any) json.RawMessage {
	text, _ := json.Marshal(value) //nolint:errchkjson // it has only texts and whole numbers
	return text
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// keepUntil moves a pin's times, but never back. It reports whether they have changed.
func (t *tag) keepUntil(requested, expires time.Time) (changed bool) {
	if requested = wholeSecond(requested); requested.After(t.requested) {
		t.requested = requested
		changed = true
	}
	for _, at := range []time.Time{t.requested, wholeSecond(expires)} {
		if at.After(t.expires) {
			t.expires = at
			changed = true
		}
	}
	return changed
}

func wholeSecond(t time.Time) time.Time { return t.Truncate(time.Second) }

// encode returns the file of a pin.
func (t *tag) encode() []byte {
	metadata := maps.Clone(t.metadata)
	metadata[expiresKey] = stamp(t.expires)
	delete(metadata, requestedKey)
	if t.requested.Before(t.expires) {
		metadata[requestedKey] = stamp(t.requested)
	}
	fields := maps.Clone(t.fields)
	fields["metadata"] = raw(metadata)
	return raw(fields)
}

// readTag returns nil if the table has no tag of that name.
func readTag(ctx context.Context, in tablefs.Folder, name string) (*tag, error) {
	file, err := in.OpenPath(ctx, tagPath(name))
	return tagIn(ctx, name, file, err)
}

// tagIn reads a file that was just opened.
func tagIn(ctx context.Context, name string, file lance.Object, opening error) (*tag, error) {
	err := opening
	var content []byte
	if err == nil {
		defer file.Close()
		if file.Size() <= maxTagBytes {
			content = make([]byte, file.Size())
			err = file.ReadRange(ctx, content, 0)
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil && lance.CodeOf(err) == "" && ctx.Err() == nil:
		return nil, &lance.Error{Code: lance.Unreadable, File: safetext.ShortEscape(tagPath(name)), Reason: "cannot read the tag", Err: lance.WithoutPath(err)}
	case err != nil:
		return nil, err
	}
	return parseTag(name, content), nil
}

// readTags returns all tags of a table, by name.
func readTags(ctx context.Context, in tablefs.Folder) ([]*tag, error) {
	var files []tablefs.Entry
	err := in.Walk(ctx, tagsDir, func(f tablefs.Entry) bool {
		name := strings.TrimPrefix(f.Path, tagsDir)
		if strings.HasSuffix(name, tagSuffix) && !strings.HasPrefix(name, ".") && !strings.Contains(name, "/") {
			files = append(files, f)
		}
		return len(files) <= maxTags
	})
	if err != nil {
		return nil, err
	}
	if len(files) > maxTags {
		return nil, refuse.With(refuse.CodeDatasetUnreadable, fmt.Sprintf("the table has more than %d tags", maxTags), "delete some of them")
	}
	tags := make([]*tag, len(files))
	err = inspect.InTurns(ctx, in, len(files), func(ctx context.Context, i int) (err error) {
		name := strings.TrimSuffix(strings.TrimPrefix(files[i].Path, tagsDir), tagSuffix)
		file, err := in.OpenFile(ctx, files[i])
		if tags[i], err = tagIn(ctx, name, file, err); err != nil || tags[i] != nil && tags[i].version == 0 {
			tags[i], err = readTag(ctx, in, name) // it may have been rewritten since its listing, in another size
		}
		return err
	})
	tags = slices.DeleteFunc(tags, func(t *tag) bool { return t == nil })
	slices.SortFunc(tags, func(a, b *tag) int { return cmp.Compare(a.name, b.name) })
	return tags, err
}
