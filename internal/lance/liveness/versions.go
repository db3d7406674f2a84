package liveness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// These bound the manifests that are held at once. A worker makes a plan for each of its short jobs.
const batchSize, batchBytes = 256, 16 << 20

// readVersions reads the versions among the listed files. A retired manifest counts unless the table has that version.
func (p *Plan) readVersions(ctx context.Context, in tablefs.Folder) error {
	list, retired := manifestsAmong(p.Files)
	list, err := withoutFalseGaps(ctx, in, list, p.terms.Opened)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return &lance.Error{Code: lance.DatasetMissing, Reason: "it has no version"}
	}
	p.inTable = versionsOf(list)
	last := list[len(list)-1].Version
	retired = slices.DeleteFunc(retired, func(m inspect.Manifest) bool { return p.inTable[m.Version] || m.Version > last })
	list = inspect.ByVersion(append(list, retired...))
	wanted, err := p.sampleOf(ctx, in, list)
	if err != nil {
		return err
	}
	if err := p.read(ctx, in, list, wanted); err != nil {
		return err
	}
	p.estimateUnread()
	return nil
}

// readNewVersions reads the versions among some files that are later than the known ones. They all stay.
func (p *Plan) readNewVersions(ctx context.Context, in tablefs.Folder, files []tablefs.Entry) error {
	known := p.last()
	list, _ := manifestsAmong(files)
	list, err := withoutFalseGaps(ctx, in, list, known.Number)
	if err != nil {
		return err
	}
	// A version number is no identity, since a table can be created again.
	at := slices.IndexFunc(list, func(m inspect.Manifest) bool { return m.Version == known.Number })
	if at < 0 || list[at].Size != known.File.Size || !list[at].Modified.Equal(known.File.Modified) || list[at].Tag != known.File.Tag {
		return ErrChanged
	}
	p.inTable = versionsOf(list)
	if list = list[at+1:]; len(list) == 0 {
		return nil
	}
	if err := p.read(ctx, in, list, nil); err != nil {
		return err
	}
	for _, m := range list {
		p.keep(newest, m.Version)
	}
	return nil
}

// withoutFalseGaps lists the versions again if one is missing after a known one. A listing is no snapshot, so it can show a
// commit and miss the one before it. The second has all that existed when the first ended.
func withoutFalseGaps(ctx context.Context, in tablefs.Folder, list []inspect.Manifest, known int64) ([]inspect.Manifest, error) {
	first := slices.IndexFunc(list, func(m inspect.Manifest) bool { return m.Version > known })
	if known == 0 || first < 0 {
		return list, nil
	}
	last := list[len(list)-1].Version
	if last-known == int64(len(list)-first) {
		return list, nil
	}
	files, err := listFiles(ctx, in, nil, lance.VersionsDir+"/")
	again, _ := manifestsAmong(files)
	again = slices.DeleteFunc(again, func(m inspect.Manifest) bool { return m.Version > last })
	if err == nil && (len(again) == 0 || again[len(again)-1].Version != last) {
		err = ErrChanged
	}
	return again, err
}

func versionsOf(list []inspect.Manifest) map[int64]bool {
	versions := make(map[int64]bool, len(list))
	for _, m := range list {
		versions[m.Version] = true
	}
	return versions
}

// read adds later versions to the history. If wanted is not nil, it reads only those manifests.
func (p *Plan) read(ctx context.Context, in tablefs.Folder, list []inspect.Manifest, wanted map[int64]bool) error {
	p.keepers = nil
	for len(list) > 0 {
		n, bytes := 0, int64(0)
		for count := 0; n < len(list) && count < batchSize && bytes < batchBytes; n++ {
			if wanted == nil || wanted[list[n].Version] {
				count++
				bytes += list[n].Size
			}
		}
		batch := make([]decoded, n)
		err := inspect.InTurns(ctx, in, n, func(ctx context.Context, i int) (err error) {
			if wanted == nil || wanted[list[i].Version] {
				batch[i], err = p.decode(ctx, in, list[i])
			}
			if errors.Is(err, ErrChanged) && p.terms.besideCleanup && i < len(list)-1 {
				return nil
			}
			return err
		})
		if err != nil {
			return err
		}
		for i, m := range list[:n] {
			if err := p.add(m, !p.inTable[m.Version], batch[i]); err != nil {
				return &DamageError{m.Path, err}
			}
		}
		list = list[n:]
	}
	p.date(p.terms.At)
	return nil
}

// decoded is a version with its transaction. The zero value stands for one that was not read.
type decoded struct {
	*lance.Version
	commit lance.Commit
}

func (p *Plan) decode(ctx context.Context, in tablefs.Folder, m inspect.Manifest) (decoded, error) {
	content, err := readWhole(ctx, in, m.Entry)
	if errors.Is(err, fs.ErrNotExist) {
		return decoded{}, ErrChanged
	}
	if err != nil {
		return decoded{}, err
	}
	v, err := decodeVersion(ctx, content, m.Path)
	if err != nil {
		return decoded{}, err
	}
	if v.Version != m.Version {
		return decoded{}, &DamageError{m.Path, fmt.Errorf("it holds version %d", v.Version)}
	}
	found := decoded{v, lance.DecodeCommit(v.InlineTransaction)}
	if found.commit.Operation != 0 || v.Transaction == "" {
		return found, nil
	}
	file, listed := p.byPath[v.Transaction]
	if !listed && p.has(m.Path) && m.Version <= p.terms.Opened { // it was written before the listing began
		return found, nil
	}
	file.Path = v.Transaction
	transaction, err := readWhole(ctx, in, file)
	switch {
	case err == nil:
		found.commit = lance.DecodeCommit(transaction)
	case !errors.Is(err, fs.ErrNotExist) && lance.CodeOf(err) != lance.Unsupported:
		return decoded{}, err
	}
	return found, nil
}

// readWhole names the file in its error, which matches fs.ErrNotExist if the file is gone.
func readWhole(ctx context.Context, in tablefs.Folder, f tablefs.Entry) ([]byte, error) {
	content, err := tablefs.ReadWhole(ctx, in, f)
	if err == nil || errors.Is(err, fs.ErrNotExist) || lance.EndedBy(ctx, err) {
		return content, err
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it became shorter while it was read")
	}
	failure, typed := errors.AsType[*lance.Error](err)
	if !typed {
		failure = &lance.Error{Code: lance.Unreadable, Reason: "cannot read the file", Err: lance.WithoutPath(err)}
	}
	failure.File = f.Path
	return nil, failure
}

func decodeVersion(ctx context.Context, content []byte, path string) (*lance.Version, error) {
	v, err := lance.DecodeVersion(ctx, content, path)
	if err != nil && lance.CodeOf(err) != lance.TooNew {
		return nil, &DamageError{path, err}
	}
	return v, err
}
