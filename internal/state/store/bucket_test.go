package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

func flush(t fataler, s *Store) {
	t.Helper()
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
}

func raiseLevel(t *testing.T, s *Store) {
	t.Helper()
	damage(t, s, func(tx *Tx) {
		c, err := tx.Cluster()
		tx.Fail(err)
		c.Level = packLevel
		tx.Write(job.Position{}, job.Change{Cluster: &c})
	})
}

// blocksIn counts the blocks in the file.
func blocksIn(t *testing.T, s *Store) (blocks int) {
	t.Helper()
	change(t, s, func(tx *bbolt.Tx) error {
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(_, v []byte) error {
				if len(v) > 0 && v[0] >= markPlain {
					blocks++
				}
				return nil
			})
		})
	})
	return blocks
}

// A bucket shows what a map would, wherever its entries are: in either memtable, in plain entries or in blocks. A reader
// keeps its state through later commits and flushes.
func TestBucketIsAnOrderedMap(t *testing.T) {
	long.Test(t)
	for _, n := range []int{bucketJobs, bucketPostings, bucketTables} {
		t.Run(string(bucketNames[n]), func(t *testing.T) {
			s, model, random := open(t), map[string]string{}, rand.New(rand.NewPCG(1, uint64(n)))
			key := func() []byte { return fmt.Append(nil, random.IntN(1500)) }
			finish := s.BeginFlush()
			end := func() {
				if err := finish(); err != nil {
					t.Error(err)
				}
				finish = func() error { return nil }
			}
			defer end()
			for round := range 90 {
				before, was := beginRead(t, s), maps.Clone(model)
				if round == 15 {
					end()
					raiseLevel(t, s)
				}
				damage(t, s, func(tx *Tx) {
					for range random.IntN(600) {
						if k := key(); random.IntN(30) < round%30 || round >= 80 { // it grows and shrinks, and ends nearly empty
							tx.delete(n, k)
							delete(model, string(k))
						} else {
							model[string(k)] = strings.Repeat(string(key()), random.IntN(packings[n].size/100+2))
							tx.put(n, k, []byte(model[string(k)]))
						}
					}
				})
				if random.IntN(3) == 0 {
					end()
					finish = s.BeginFlush()
				} else if random.IntN(3) == 0 {
					end()
				}
				wantEntries(t, before, n, was, key)
				wantEntries(t, beginRead(t, s), n, model, key)
			}
		})
	}
}

func beginRead(t *testing.T, s *Store) *Reader {
	t.Helper()
	r, err := s.BeginRead()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// wantEntries compares a bucket with a map, and closes the reader.
func wantEntries(t *testing.T, r *Reader, n int, model map[string]string, someKey func() []byte) {
	t.Helper()
	defer func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}()
	keys := slices.Sorted(maps.Keys(model))
	for i := range 8 {
		s := search{from: someKey(), down: i&1 != 0, strict: i&2 != 0}
		at, found := slices.BinarySearch(keys, string(s.from))
		if v := r.bucket(n).get(s.from); (v != nil) != found || string(v) != model[string(s.from)] {
			t.Fatalf("key %s has %q, want %q", s.from, v, model[string(s.from)])
		}
		if found && s.down != s.strict {
			at++
		}
		want := keys[at:]
		if s.down {
			want = slices.Clone(keys[:at])
			slices.Reverse(want)
		}
		var got []string
		for k, v := range r.bucket(n).walk(s) {
			if got = append(got, string(k)); string(v) != model[string(k)] {
				t.Fatalf("key %s has %q, want %q", k, v, model[string(k)])
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%+v yields %v, want %v", s, got, want)
		}
	}
}

// Older builds read the file and the snapshots of a cluster at level 1.
func TestBlocksBeginWithTheirLevel(t *testing.T) {
	w, _ := sample(t)
	if n := blocksIn(t, w.s); n != 0 {
		t.Fatalf("the file has %d blocks at level 1", n)
	}
	raiseLevel(t, w.s)
	closing, _ := step(pending(1), notCommitted)
	w.write(t, closing)
	before := read(t, w.s, (*Reader).Hash)
	flush(t, w.s)
	if blocksIn(t, w.s) == 0 || read(t, w.s, (*Reader).Hash) != before {
		t.Error("the flush wrote no blocks, or changed the state")
	}
	check(t, w.s)
}

func TestDamagedBlockFailsTheRead(t *testing.T) {
	for name, block := range map[string][]byte{
		"empty": {markPlain}, "cut off": {markPlain, 0, 8, 1}, "shares too much": {markPlain, 3, 1, 'a', 0}, "not zstd": {markZstd, 1, 2, 3},
		"of another key": {markPlain, 0, 1, 'a', 0}, "out of order": slices.Concat([]byte{markPlain, 0, 1, 'a', 0, 0, 8}, jobKey(1), []byte{0}),
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t)
			change(t, s, func(tx *bbolt.Tx) error { return tx.Bucket(bucketNames[bucketJobs]).Put(jobKey(1), block) })
			tx, err := s.Begin()
			if err != nil {
				t.Fatal(err)
			}
			_, _ = tx.Job(1)
			for _, err := range []error{tx.Commit(job.Position{Index: 1}), s.Read(func(r *Reader) error { _, err := r.Job(1); return err })} {
				if err == nil || !strings.Contains(err.Error(), "of bucket jobs is damaged") {
					t.Errorf("the error is %v", err)
				}
			}
		})
	}
}

// What follows a flush that failed must not reach the file without it.
func TestFailedFlushLeavesNoGap(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	s, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	w := &writer{s: s}
	w.write(t, admission(pending(1)))
	s.db.MaxSize = 1
	w.write(t, admission(pending(2)), job.Change{Tables: []job.TableChange{{New: &job.TableRecord{Locator: strings.Repeat("x", 1<<19)}}}})
	if s.Flush() == nil {
		t.Fatal("the file grew beyond its limit")
	}
	s.db.MaxSize = 0
	w.write(t, admission(pending(3)))
	if s.Flush() == nil || afterCrash(t, s).Index != 0 || s.Close() == nil {
		t.Error("a later flush went through")
	}
}

// afterCrash returns the position of the file as it is now.
func afterCrash(t *testing.T, s *Store) job.Position {
	t.Helper()
	data, err := os.ReadFile(s.db.Path())
	path := filepath.Join(t.TempDir(), "state.db")
	if err := errors.Join(err, os.WriteFile(path, data, 0o600)); err != nil {
		t.Fatal(err)
	}
	crashed, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer crashed.Close()
	check(t, crashed)
	return read(t, crashed, (*Reader).Applied)
}

func TestWhatIsDurableAtOnce(t *testing.T) {
	w := &writer{s: open(t)}
	w.write(t, admission(pending(1)))
	if at := afterCrash(t, w.s); at.Index != 0 {
		t.Errorf("an admission alone was flushed, to %+v", at)
	}
	if err := w.s.Read(func(r *Reader) error { return r.WriteSnapshot(new(bytes.Buffer)) }); err == nil {
		t.Error("a snapshot was written that lacks the memtable")
	}
	var many []job.Change
	for id := range job.ID(maxMemtable / 1000) {
		many = append(many, admission(pending(id+2)))
	}
	for i, changes := range [][]job.Change{
		{{Token: &job.TokenChange{Name: "revoked"}}},
		{{Members: []job.MemberChange{{NodeID: "removed"}}}},
		{{Settings: []job.SettingChange{{Name: "s", New: "v"}}}},
		{{Cluster: admission(pending(1)).Cluster}},
		many,
	} {
		if w.write(t, changes...); afterCrash(t, w.s) != w.pos {
			t.Errorf("change %d was not flushed", i)
		}
	}
}
