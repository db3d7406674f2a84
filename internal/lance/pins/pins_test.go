package pins

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

const day = times.Duration(times.Day)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func refused(t *testing.T, err error, code refuse.Code, text string) {
	t.Helper()
	if !refuse.Is(err, code) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want %s with %q", err, code, text)
	}
}

func nobody(context.Context) ([]int64, error) { return nil, nil }

// fixture is a table of three versions with a data file each, and the plain tag v1.
type fixture struct {
	Table
	t   *testing.T
	dir string
}

// model has the files of a fixture, which pylance writes once.
var model struct {
	sync.Mutex
	files map[string][]byte
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "t.lance")
	f := &fixture{t: t, dir: dir, Table: Table{Table: holdfile.Table{Files: new(tablefs.FS), Locator: "file://" + dir}, Holder: "tester"}}
	model.Lock()
	defer model.Unlock()
	if model.files == nil {
		f.python(`
for n in range(3):
    ds = lance.write_dataset(pa.table({"id": [n]}), uri, mode="overwrite")
ds.tags.create("v1", 1)`)
		files, err := tablefs.ListFiles(t.Context(), tablefs.Dir(dir), "")
		check(t, err)
		model.files = map[string][]byte{}
		for _, file := range files {
			model.files[file.Path] = []byte(f.content(file.Path))
		}
	}
	for path, content := range model.files {
		f.put(path, string(content), 0)
	}
	return f
}

func (f *fixture) python(code string) string {
	f.t.Helper()
	return strings.TrimSpace(string(pylance.Run(f.t, "-c", "import datetime, sys, lance, pyarrow as pa\nuri = sys.argv[1]\n"+code, f.dir)))
}

func (f *fixture) put(path, content string, age time.Duration) {
	f.t.Helper()
	path = filepath.Join(f.dir, path)
	check(f.t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644), os.Chtimes(path, time.Time{}, time.Now().Add(-age))))
}

func (f *fixture) content(path string) string {
	content, _ := os.ReadFile(filepath.Join(f.dir, path))
	return string(content)
}

// lapsed writes a pin whose time has passed.
func (f *fixture) lapsed(name string, version int) {
	f.put(tagPath(name), fmt.Sprintf(`{"version": %d, "manifestSize": 1, "later": [1], "metadata": {"by": "ann", %q: "2020-01-01T00:00:00Z"}}`, version, expiresKey), 0)
}

// onS3 moves the table to a server.
func (f *fixture) onS3() *s3test.Server {
	server := s3test.NewServer(f.t)
	server.PutFolder(filepath.Dir(f.dir))
	f.Locator = "s3://lake/t.lance"
	f.Access = func(_ context.Context, work func(map[string]string) error) error { return work(server.Options()) }
	return server
}

func (f *fixture) expect(want string) {
	f.t.Helper()
	list, err := f.List(f.t.Context())
	check(f.t, err)
	var got []string
	for _, p := range list.Pins {
		got = append(got, fmt.Sprintf("%s %d %s", p.Name, p.Version, p.State))
	}
	if strings.Join(got, ", ") != want {
		f.t.Fatalf("the pins are %q, want %q", got, want)
	}
}

func (f *fixture) take(r pin.Request) Taken {
	f.t.Helper()
	taken, err := f.Take(f.t.Context(), r)
	check(f.t, err)
	return taken
}

func TestLanceOpensAPinByItsNameAndKeepsItsFiles(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	taken := f.take(pin.Request{Name: "run-42", For: 90 * day})
	got := f.python(`
ds = lance.write_dataset(pa.table({"id": [9]}), uri, mode="overwrite")
ds.cleanup_old_versions(datetime.timedelta(0), error_if_tagged_old_versions=False)
print(lance.dataset(uri, "run-42").to_table()["id"], ds.tags.list()["run-42"]["metadata"])`)
	want := fmt.Sprintf("[[2]]{'lancemaster.pin.expires':'%s'}", stamp(taken.ExpiresAt.Time()))
	if got = strings.Join(strings.Fields(got), ""); got != want || time.Until(taken.ExpiresAt.Time()).Round(time.Hour) != 90*times.Day {
		t.Errorf("Lance reads %s of %+v", got, taken)
	}
	if left, _ := os.ReadDir(filepath.Join(f.dir, holdfile.Folder)); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
}

func TestAPinKeepsItsVersionAndIsNeverShortened(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.lapsed("old", 3)
	first := f.take(pin.Request{Name: "old", For: 9 * day, Extend: true})
	second := f.take(pin.Request{Name: "old", For: day})
	if stored := f.content(tagPath("old")); second.ExpiresAt != first.ExpiresAt || !second.Existed || !strings.Contains(stored, `"later":[1]`) || !strings.Contains(stored, `"by":"ann"`) {
		t.Errorf("%+v became %+v, with %s", first, second, stored)
	}
	f.take(pin.Request{Name: "first", For: day, Tag: "v1"})
	f.take(pin.Request{Name: "first", For: day})
	f.expect("first 1 active, old 3 active")
}

func TestWhatIsNotPinned(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.lapsed("old", 2)
	f.lapsed("dangling", 7)
	f.put(tagPath("torn"), "{", 0)
	f.put(tagPath("side"), `{"branch": "b", "version": 1}`, 0)
	plain := f.content(tagPath("v1"))
	for _, c := range []struct {
		request pin.Request
		code    refuse.Code
		text    string
	}{
		{pin.Request{Name: "v1"}, refuse.CodeAlreadyExists, "that is no pin"},
		{pin.Request{Name: "v1", Extend: true}, refuse.CodeAlreadyExists, "that is no pin"},
		{pin.Request{Name: "torn"}, refuse.CodeAlreadyExists, "that is no pin"},
		{pin.Request{Name: "old"}, refuse.CodeAlreadyExists, "keeps version 2, not 3, and is lapsed"},
		{pin.Request{Name: "dangling", Extend: true}, refuse.CodeNotFound, "no version 7"},
		{pin.Request{Name: "new", Extend: true}, refuse.CodeNotFound, "no pin new"},
		{pin.Request{Name: "new", Version: 4}, refuse.CodeNotFound, "no version 4"},
		{pin.Request{Name: "new", Tag: "none"}, refuse.CodeNotFound, "no tag none"},
		{pin.Request{Name: "new", Tag: "side"}, refuse.CodeInvalid, "on a branch"},
	} {
		c.request.For = day
		_, err := f.Take(t.Context(), c.request)
		refused(t, err, c.code, c.text)
	}
	_, err := f.Release(t.Context(), "v1", nil)
	refused(t, err, refuse.CodeAlreadyExists, "that is no pin")
	f.expect("dangling 7 lost, old 2 lapsed")
	if f.content(tagPath("v1")) != plain || f.content(tagPath("torn")) != "{" {
		t.Error("another's tag has changed")
	}
}

func TestAMissingTableGetsNoFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "none.lance")
	table := Table{Table: holdfile.Table{Files: new(tablefs.FS), Locator: "file://" + dir}}
	_, err := table.Take(t.Context(), pin.Request{Name: "a", For: day})
	if _, made := os.Stat(dir); lance.CodeOf(err) != lance.DatasetMissing || made == nil {
		t.Errorf("got %v, and the folder: %v", err, made)
	}
}

// Each event happens right before the store takes the pin's tag.
func TestAPinThatLosesARaceLeavesNoTag(t *testing.T) {
	for name, c := range map[string]struct {
		removes, puts string
		text          string
	}{
		"our cleanup retires the manifest": {removes: lance.VersionsDir + "/" + lance.V2.Manifest(2), text: "no version 2"},
		"Lance's cleanup deletes a file":   {removes: "data/", text: "version 2 lacks data/"},
		"the application takes the name":   {puts: `{"version": 1, "manifestSize": 1}`, text: "that is no pin"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			server := f.onS3()
			server.Front = func(_ http.ResponseWriter, r *http.Request) bool {
				if r.Method != http.MethodPut || !strings.HasSuffix(r.URL.Path, tagPath("run")) {
					return false
				}
				if c.puts != "" {
					server.Put("t.lance/"+tagPath("run"), []byte(c.puts))
				}
				for path := range model.files {
					if c.removes != "" && strings.HasPrefix(path, c.removes) {
						server.Remove("t.lance/" + path)
					}
				}
				return false
			}

			_, err := f.Take(t.Context(), pin.Request{Name: "run", For: day, Version: 2})

			if _, is := refuse.As(err); !is || !strings.Contains(err.Error(), c.text) {
				t.Errorf("got %v", err)
			}
			f.expect("")
			left, err := read(t.Context(), f.Table, func(ctx context.Context, in tablefs.Folder) (*tag, error) { return readTag(ctx, in, "run") })
			if err != nil || (left != nil) != (c.puts != "") {
				t.Errorf("the tag is %+v, %v", left, err)
			}
		})
	}
}

func TestAPinWritesItsLeaseAndThenWaitsForACommit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	commit := holdfile.Folder + "/0.commit"
	f.put(commit, "", -time.Hour)
	var lease holdfile.Content
	waits := 0
	f.Waits = func(time.Duration) {
		if waits++; waits != 3 {
			return
		}
		f.expect("")
		files, _ := filepath.Glob(filepath.Join(f.dir, holdfile.Folder, "*.pin"))
		for _, file := range files {
			check(t, json.Unmarshal([]byte(f.content(holdfile.Folder+"/"+filepath.Base(file))), &lease))
		}
		f.put(commit, "", time.Hour)
	}

	f.take(pin.Request{Name: "run", For: day})

	if lease.Pin != "run" || lease.Holder != "tester" || lease.SinceMS == 0 {
		t.Errorf("the lease was %+v", lease)
	}
	f.put(commit, "", -time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f.Waits = func(time.Duration) { cancel() }
	if _, err := f.Release(ctx, "run", nil); !errors.Is(err, holdfile.ErrBusy) {
		t.Errorf("the release ends with %v", err)
	}
	f.expect("run 3 active")
}

func TestExpiryRemovesOnlyLapsedPinsThatNobodyNeeds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.take(pin.Request{Name: "young", For: day})
	for name, version := range map[string]int{"beside-tag": 1, "cloned-a": 2, "cloned-b": 2, "running": 3, "killed": 3, "extended": 3} {
		f.lapsed(name, version)
	}
	f.put(tagPath("odd"), `{"version": 3, "metadata": {"lancemaster.pin.expires": "soon"}}`, 0)
	f.put(holdfile.Folder+"/a.pin", `{"pin": "running", "holder": "trainer"}`, -time.Hour)
	f.put(holdfile.Folder+"/b.pin", `{"pin": "killed", "holder": "trainer"}`, time.Hour)
	expiry, err := ReadExpiry(t.Context(), tablefs.Dir(f.dir), time.Now())
	if err != nil || expiry.Lapsed != 5 || expiry.First.Time().Year() != 2020 || time.Since(expiry.LastLapse.Time()).Round(time.Hour) != time.Hour {
		t.Errorf("the expiry is %+v, %v", expiry, err)
	}

	swept, err := f.Expire(t.Context(), func(context.Context) ([]int64, error) {
		f.take(pin.Request{Name: "extended", For: day, Extend: true}) // after it was found lapsed
		return []int64{1, 2}, nil
	})

	check(t, err)
	if want := "removed the lapsed pins beside-tag, cloned-b, killed; kept the lapsed pin cloned-a for a clone or a branch"; swept.String() != want {
		t.Errorf("it has %s", swept)
	}
	f.expect("cloned-a 2 lapsed, extended 3 active, running 3 running, young 3 active")
	if f.content(tagPath("odd")) == "" || f.content(tagPath("v1")) == "" || f.content(holdfile.Folder+"/b.pin") != "" {
		t.Error("a tag is gone, or the dead lease is left")
	}
	cloned := func(context.Context) ([]int64, error) { return []int64{2}, nil }
	_, err = f.Release(t.Context(), "cloned-a", cloned)
	refused(t, err, refuse.CodeInUse, "--force")
	_, err = f.Release(t.Context(), "running", nil)
	refused(t, err, refuse.CodeInUse, "in use by trainer")
	_, err = f.Release(t.Context(), "cloned-a", nil)
	check(t, err)
	f.expect("extended 3 active, running 3 running, young 3 active")
}

// The ranks of one training run each have a claim, while others extend the pin and look for lapsed ones.
func TestManyClaimsShareOnePin(t *testing.T) {
	for _, store := range []string{"disk", "s3"} {
		t.Run(store, func(t *testing.T) {
			f := newFixture(t)
			if store == "s3" {
				f.onS3()
			}
			claims := make([]*Claim, 6)
			failures := make([]error, len(claims))
			each := func(work func(i int) error) {
				var all sync.WaitGroup
				for i := range claims {
					all.Go(func() { failures[i] = work(i) })
				}
				all.Wait()
				check(t, errors.Join(failures...))
			}
			each(func(i int) error {
				claims[i] = f.Claim(pin.Request{Name: "run"})
				_, err := claims[i].Take(t.Context(), time.Hour)
				_, sweeping := f.Expire(t.Context(), nobody, "run")
				return errors.Join(err, sweeping)
			})
			f.expect("run 3 running")
			lapsed := make([]bool, len(claims))
			each(func(i int) (err error) {
				lapsed[i], err = claims[i].End(t.Context())
				return err
			})
			if len(slices.DeleteFunc(lapsed, func(is bool) bool { return !is })) != 1 {
				t.Errorf("%d claims were the last", len(lapsed))
			}
			f.expect("run 3 lapsed")

			each(func(i int) error {
				_, err := f.Take(t.Context(), pin.Request{Name: "run", For: times.Duration(i+1) * day, Extend: true})
				return err
			})
			if left := time.Until(f.take(pin.Request{Name: "run", For: day}).ExpiresAt.Time()); left.Round(time.Hour) != 6*times.Day {
				t.Errorf("the longest extension is lost: %s are left", left)
			}
		})
	}
}

func TestAClaimKeepsItsTagAhead(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c := f.Claim(pin.Request{Name: "run"})
	_, err := c.Take(t.Context(), time.Minute)
	check(t, err)
	check(t, os.Remove(filepath.Join(f.dir, tagPath("run"))))

	restored, err := c.Keep(t.Context(), 2*times.Day)

	if left := time.Until(c.Covered()); err != nil || !restored || left.Round(time.Hour) != 2*times.Day {
		t.Errorf("restored: %t for %s, %v", restored, left, err)
	}
	f.take(pin.Request{Name: "run", For: day, Extend: true})
	lapsed, err := c.End(t.Context())
	list, _ := f.List(t.Context())
	if err != nil || lapsed || time.Until(list.Pins[0].ExpiresAt.Time()).Round(time.Hour) != times.Day {
		t.Errorf("after the end the pin is %+v, %v", list, err)
	}
}

func TestAClaimTellsOfALostVersion(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c := f.Claim(pin.Request{Name: "run"})
	_, err := c.Take(t.Context(), time.Minute)
	check(t, errors.Join(err, c.Check(t.Context())))
	manifest := func(version int64) string { return lance.VersionsDir + "/" + lance.V2.Manifest(version) }

	f.lapsed("run", 1)
	_, err = c.Keep(t.Context(), time.Minute)
	refused(t, err, refuse.CodeAlreadyExists, "moved or replaced")

	f.put(manifest(3), f.content(manifest(2)), 0)
	refused(t, c.Check(t.Context()), refuse.CodeWrongState, "other files now")

	check(t, errors.Join(os.Remove(filepath.Join(f.dir, manifest(3))), os.Remove(filepath.Join(f.dir, tagPath("run")))))
	_, err = c.Keep(t.Context(), time.Minute)
	refused(t, err, refuse.CodeNotFound, "no version 3")
	f.expect("")
}
