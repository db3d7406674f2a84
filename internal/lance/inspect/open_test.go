package inspect

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

func read(ctx context.Context, locator string) (*lance.Dataset, error) {
	return new(Reader).Open(ctx, locator, nil)
}

func TestLatestVersion(t *testing.T) {
	v := func(n int64) []byte {
		return lancetest.File(lancetest.Msg{}.Raw(1, lancetest.Column(0, "id", "int64")).Int(3, n), nil)
	}
	for _, c := range []struct {
		what  string
		files lancetest.Memory
		want  int64
		path  string
		code  lance.Code
	}{
		{what: "V1 compares numbers, not text", files: lancetest.Memory{"9.manifest": v(9), "10.manifest": v(10), "1.manifest": v(1)}, want: 10, path: "_versions/10.manifest"},
		{what: "V2 counts down", files: lancetest.Memory{lancetest.V2Name(9): v(9), lancetest.V2Name(10): v(10), lancetest.V2Name(11): v(11)}, want: 11, path: "_versions/" + lancetest.V2Name(11)},
		{what: "what is no manifest is skipped", files: lancetest.Memory{
			"2.manifest": v(2), "d18446744073709551000.manifest": []byte("x"), "d7.manifest": v(7),
			".tmp_9.manifest": v(9), "9.manifest.tmp": v(9), "9.manifest#1": v(9), "latest_version_hint.json": []byte(`{"version":99}`),
		}, want: 2, path: "_versions/2.manifest"},
		{what: "leading zeros decode too", files: lancetest.Memory{"007.manifest": v(7), "1.manifest": v(1)}, want: 7, path: "_versions/007.manifest"},
		{what: "older versions are not looked into", files: lancetest.Memory{"1.manifest": nil, "2.manifest": v(2)}, want: 2, path: "_versions/2.manifest"},
		{what: "mixed schemes", files: lancetest.Memory{"9.manifest": v(9), lancetest.V2Name(1): v(1)}, code: lance.Unsupported},
		{what: "two names of the newest version", files: lancetest.Memory{"07.manifest": v(7), "7.manifest": v(7)}, code: lance.ManifestDamaged},
		{what: "two names of an older version", files: lancetest.Memory{"07.manifest": v(7), "7.manifest": v(7), "8.manifest": v(8)}, want: 8, path: "_versions/8.manifest"},
		{what: "no manifest", files: lancetest.Memory{"latest_version_hint.json": nil, "d7.manifest": v(7)}, code: lance.DatasetMissing},
		{what: "empty", files: lancetest.Memory{}, code: lance.DatasetMissing},
		{what: "digits that are no version", files: lancetest.Memory{"1.manifest": v(1), "0.manifest": v(1)}, code: lance.ManifestDamaged},
	} {
		t.Run(c.what, func(t *testing.T) {
			for range 8 { // map order stands for listing order
				d, err := OpenSource(t.Context(), c.files, false)
				if c.code != "" {
					lancetest.WantCode(t, err, c.code, "_versions/")
					continue
				}
				if err != nil || d.Version != c.want || d.ManifestPath != c.path {
					t.Fatalf("got %+v, %v; want version %d in %s", d, err, c.want, c.path)
				}
			}
		})
	}
}

func TestOpenLocator(t *testing.T) {
	for _, locator := range []string{
		"", "/abs/path", "relative", "file:/abs", "file://host/abs", "file://", "file://relative",
		"hdfs://bucket/x", "hdfs://user:secret@bucket/x", "oss://b/x?token=secret", "FILE:///abs", "secret scheme://x",
		strings.Repeat("s", 1000) + "://secret",
	} {
		_, err := read(t.Context(), locator)
		lancetest.WantCode(t, err, lance.NotLocal, "only file://")
		if strings.Contains(err.Error(), "secret") && !strings.HasPrefix(locator, "secret") {
			t.Errorf("%q: the message repeats more than the scheme: %v", locator, err)
		}
		if len(err.Error()) > 3000 {
			t.Errorf("a message of %d bytes", len(err.Error()))
		}
	}
}

// writeDataset makes a folder with these version files.
func writeDataset(t *testing.T, files lancetest.Memory) string {
	t.Helper()
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, lance.VersionsDir), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, b := range files {
		if err := os.WriteFile(filepath.Join(root, lance.VersionsDir, name), b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestOpenFolders(t *testing.T) {
	plain := filepath.Join(t.TempDir(), "plain")
	if err := os.WriteFile(plain, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	noVersions := t.TempDir()
	fileForVersions := t.TempDir()
	if err := os.WriteFile(filepath.Join(fileForVersions, lance.VersionsDir), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	loop := filepath.Join(t.TempDir(), "loop")
	if err := os.Symlink(loop, loop); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what, path string
		code       lance.Code
		say        string
	}{
		{"missing", filepath.Join(noVersions, "nope"), lance.DatasetMissing, "no such folder"},
		{"a file", plain, lance.DatasetMissing, "in its place"},
		{"below a file", filepath.Join(plain, "x"), lance.DatasetMissing, "no such folder"},
		{"no _versions", noVersions, lance.DatasetMissing, "not a Lance table"},
		{"a file for _versions", fileForVersions, lance.DatasetMissing, "not a Lance table"},
		{"empty _versions", writeDataset(t, nil), lance.DatasetMissing, "no manifest"},
		{"a loop of links", loop, lance.Unreadable, ""},
		{"a NUL in the path", "/a\x00b", lance.Unreadable, ""},
		{"too long a path", "/" + strings.Repeat("x", 5000), lance.Unreadable, ""},
	} {
		t.Run(c.what, func(t *testing.T) {
			_, err := read(t.Context(), "file://"+c.path)
			lancetest.WantCode(t, err, c.code, c.say, `table "`)
			if len(err.Error()) > 1024 {
				t.Errorf("a message of %d bytes: %v", len(err.Error()), err)
			}
		})
	}
}

func TestOpenThroughLinks(t *testing.T) {
	target := writeDataset(t, nil)
	b := lancetest.File(lancetest.OneColumn(), nil)
	elsewhere := filepath.Join(t.TempDir(), "manifest")
	if err := os.WriteFile(elsewhere, b, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(elsewhere, filepath.Join(target, lance.VersionsDir, "1.manifest")); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "100%25 #?é")
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	if d, err := read(t.Context(), "file://"+uri.EscapePath(link)); err != nil || d.Version != 1 {
		t.Errorf("got %+v, %v", d, err)
	}
}

// Anything but a regular file is refused at once. A pipe without a writer would block an ordinary open for ever.
func TestOpenSpecialFiles(t *testing.T) {
	pipe := writeDataset(t, nil)
	if err := syscall.Mkfifo(filepath.Join(pipe, lance.VersionsDir, "1.manifest"), 0o644); err != nil {
		t.Fatal(err)
	}
	folder := writeDataset(t, nil)
	if err := os.Mkdir(filepath.Join(folder, lance.VersionsDir, "1.manifest"), 0o755); err != nil {
		t.Fatal(err)
	}
	device := writeDataset(t, nil)
	if err := os.Symlink("/dev/zero", filepath.Join(device, lance.VersionsDir, "1.manifest")); err != nil {
		t.Fatal(err)
	}
	for what, root := range map[string]string{"pipe": pipe, "folder": folder, "device": device} {
		_, err := openWithin(t, root)
		lancetest.WantCode(t, err, lance.ManifestDamaged, "_versions/1.manifest", "not a regular file")
		if t.Failed() {
			t.Logf("case %s", what)
		}
	}
	pipes := t.TempDir()
	if err := syscall.Mkfifo(filepath.Join(pipes, lance.VersionsDir), 0o644); err != nil {
		t.Fatal(err)
	}
	_, err := openWithin(t, pipes)
	lancetest.WantCode(t, err, lance.DatasetMissing, "in its place")
}

// openWithin fails the test when Open does not come back.
func openWithin(t *testing.T, root string) (*lance.Dataset, error) {
	t.Helper()
	type answer struct {
		d   *lance.Dataset
		err error
	}
	done := make(chan answer, 1)
	go func() {
		d, err := read(context.Background(), "file://"+root)
		done <- answer{d, err}
	}()
	select {
	case a := <-done:
		return a.d, a.err
	case <-time.After(20 * time.Second):
		t.Fatal("Open hangs")
		return nil, nil
	}
}

func TestLocalFileShrinks(t *testing.T) {
	root := writeDataset(t, lancetest.OneVersion(1, lancetest.File(lancetest.OneColumn(), nil)))
	o, err := tablefs.Dir(root).Open(t.Context(), "1.manifest")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(root, lance.VersionsDir, "1.manifest"), 3); err != nil {
		t.Fatal(err)
	}
	if err := o.ReadRange(t.Context(), make([]byte, 4), 0); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("reading past the end: %v", err)
	}
	if err := o.ReadRange(t.Context(), make([]byte, 3), 0); err != nil {
		t.Errorf("reading what is there: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := o.ReadRange(ctx, make([]byte, 3), 0); !errors.Is(err, context.Canceled) {
		t.Errorf("reading after the end of the context: %v", err)
	}
	if err := o.Close(); err != nil {
		t.Error(err)
	}
	if err := o.ReadRange(t.Context(), make([]byte, 3), 0); !errors.Is(err, os.ErrClosed) {
		t.Errorf("reading a closed file: %v", err)
	}
}

// failing is a source whose steps fail with the given errors.
type failing struct {
	lancetest.Memory
	list, open, read error
	opened           *failingFile
}

func (f *failing) Versions(ctx context.Context, visit func(string) error) error {
	if f.list != nil {
		return f.list
	}
	return f.Memory.Versions(ctx, visit)
}

func (f *failing) Open(context.Context, string) (lance.Object, error) {
	if f.open != nil {
		return nil, f.open
	}
	f.opened = &failingFile{MemoryFile: lancetest.MemoryFile{Data: f.Memory["1.manifest"]}, err: f.read}
	return f.opened, nil
}

type failingFile struct {
	lancetest.MemoryFile
	err error
}

func (f *failingFile) ReadRange(ctx context.Context, p []byte, off int64) error {
	if f.err != nil {
		return f.err
	}
	return f.MemoryFile.ReadRange(ctx, p, off)
}

func TestReadFailures(t *testing.T) {
	good := lancetest.OneVersion(1, lancetest.File(lancetest.OneColumn(), nil))
	denied := &fs.PathError{Op: "open", Path: "/elsewhere", Err: syscall.EACCES}
	for _, c := range []struct {
		what string
		src  *failing
		code lance.Code
		say  string
	}{
		{"listing denied", &failing{Memory: good, list: denied}, lance.Unreadable, "cannot list _versions/: permission denied"},
		{"listing fails", &failing{Memory: good, list: syscall.EIO}, lance.Unreadable, "input/output error"},
		{"listing finds nothing", &failing{Memory: good, list: fs.ErrNotExist}, lance.DatasetMissing, "_versions/"},
		{"opening denied", &failing{Memory: good, open: denied}, lance.Unreadable, "_versions/1.manifest: cannot read the manifest: permission denied"},
		{"reading fails", &failing{Memory: good, read: syscall.EIO}, lance.Unreadable, "_versions/1.manifest"},
		{"a time limit of the source's own", &failing{Memory: good, read: context.DeadlineExceeded}, lance.Unreadable, "_versions/1.manifest"},
		{"the file shrank", &failing{Memory: good, read: io.ErrUnexpectedEOF}, lance.ManifestDamaged, "shorter"},
	} {
		t.Run(c.what, func(t *testing.T) {
			_, err := OpenSource(t.Context(), c.src, false)
			lancetest.WantCode(t, err, c.code, c.say)
			if strings.Contains(err.Error(), "/elsewhere") {
				t.Errorf("the message gives away a path of the source: %v", err)
			}
			if c.src.opened != nil && c.src.opened.Closed != 1 {
				t.Errorf("the file was closed %d times", c.src.opened.Closed)
			}
		})
	}
	src := &failing{Memory: good}
	if _, err := OpenSource(t.Context(), src, false); err != nil || src.opened.Closed != 1 {
		t.Errorf("no failure: %v, closed %d times", err, src.opened.Closed)
	}
}

// vanishing takes its newest manifest away between listing and opening, as a
// cleanup does, the given number of times.
type vanishing struct {
	lancetest.Memory
	times, listings int
}

func (v *vanishing) Versions(ctx context.Context, visit func(string) error) error {
	v.listings++
	return v.Memory.Versions(ctx, visit)
}

func (v *vanishing) Open(ctx context.Context, name string) (lance.Object, error) {
	if v.times > 0 {
		v.times--
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.ENOENT}
	}
	return v.Memory.Open(ctx, name)
}

func TestVanishingVersions(t *testing.T) {
	src := &vanishing{Memory: lancetest.OneVersion(1, lancetest.File(lancetest.OneColumn(), nil)), times: maxListings - 1}
	if d, err := OpenSource(t.Context(), src, false); err != nil || d.Version != 1 || src.listings != maxListings {
		t.Errorf("got %+v, %v after %d listings", d, err, src.listings)
	}
	src = &vanishing{Memory: lancetest.OneVersion(1, lancetest.File(lancetest.OneColumn(), nil)), times: 1000}
	_, err := OpenSource(t.Context(), src, false)
	lancetest.WantCode(t, err, lance.Unreadable, "_versions/1.manifest")
	if src.listings != maxListings {
		t.Errorf("%d listings, want %d", src.listings, maxListings)
	}
}

func TestContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := read(ctx, lancetest.FixtureLocator(t, "typed.lance")); !errors.Is(err, context.Canceled) || lance.CodeOf(err) != "" {
		t.Errorf("got %v with code %q, want the context's own error", err, lance.CodeOf(err))
	}
	// Ended between listing and opening, and while reading.
	for _, step := range []string{"open", "read"} {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		src := cancelsEarly{Memory: lancetest.OneVersion(1, lancetest.File(lancetest.OneColumn(), nil)), step: step, cancel: cancel}
		if _, err := OpenSource(ctx, src, false); !errors.Is(err, context.Canceled) || lance.CodeOf(err) != "" {
			t.Errorf("%s: got %v with code %q, want the context's own error", step, err, lance.CodeOf(err))
		}
	}
}

type cancelsEarly struct {
	lancetest.Memory
	step   string
	cancel func()
}

func (c cancelsEarly) Open(ctx context.Context, name string) (lance.Object, error) {
	c.cancel()
	if c.step == "open" {
		return nil, ctx.Err()
	}
	return c.Memory.Open(ctx, name)
}

// endless lists names without end.
type endless struct{ lancetest.Memory }

func (endless) Versions(_ context.Context, visit func(string) error) error {
	for {
		if err := visit("1.tmp"); err != nil {
			return err
		}
	}
}

func TestListingIsBounded(t *testing.T) {
	_, err := OpenSource(t.Context(), endless{}, false)
	lancetest.WantCode(t, err, lance.Unsupported, "more than 1000000 files")
}

// The real thing on disk: a damaged newest manifest is an error, never a reason
// to fall back to an older version.
func TestDamagedNewestOnDisk(t *testing.T) {
	good := lancetest.File(lancetest.OneColumn(), nil)
	root := writeDataset(t, lancetest.Memory{"1.manifest": good, "2.manifest": good[:10]})
	_, err := read(t.Context(), "file://"+root)
	lancetest.WantCode(t, err, lance.ManifestDamaged, root, "_versions/2.manifest", "10 bytes long")
	if err := os.Remove(filepath.Join(root, lance.VersionsDir, "2.manifest")); err != nil {
		t.Fatal(err)
	}
	if d, err := read(t.Context(), "file://"+root); err != nil || d.Version != 1 {
		t.Errorf("got %+v, %v", d, err)
	}
}
