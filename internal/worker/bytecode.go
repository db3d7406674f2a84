package worker

import (
	"archive/zip"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// keptBuilds is how many builds of the engine keep their bytecode in a cache folder.
const keptBuilds = 4

// bytecode is the compiled engine, by path. To compile it takes a process as long as to load pylance.
type bytecode map[string][]byte

// readBytecode returns the compiled files in a child's folder or in an archive, or nothing if one of them is damaged.
func readBytecode(files fs.FS) bytecode {
	compiled := bytecode{}
	for _, pattern := range []string{"engine/__pycache__/*.pyc", "engine/*/__pycache__/*.pyc"} {
		paths, _ := fs.Glob(files, pattern) // the patterns are valid
		for _, path := range paths {
			content, err := fs.ReadFile(files, path)
			if err != nil {
				return nil
			}
			compiled[path] = content
		}
	}
	return compiled
}

// lacksAnyOf reports whether a child has compiled the engine, as it does for a version of Python that is new to it.
func (b bytecode) lacksAnyOf(files fs.FS) bool {
	paths, _ := fs.Glob(files, "engine/__pycache__/*.pyc")
	return slices.ContainsFunc(paths, func(path string) bool { return b[path] == nil })
}

// bytecodeCache is the file that keeps the bytecode of this very engine between commands. The empty one keeps nothing.
type bytecodeCache string

func bytecodeCacheIn(folder string) bytecodeCache {
	if folder == "" {
		return ""
	}
	hash := sha256.New()
	_ = fs.WalkDir(engine, ".", func(path string, _ fs.DirEntry, _ error) error {
		source, _ := engine.ReadFile(path) // a folder has none
		_, _ = fmt.Fprintf(hash, "%s %d\n%s", path, len(source), source)
		return nil
	})
	return bytecodeCache(filepath.Join(folder, fmt.Sprintf("engine-%.16x.zip", hash.Sum(nil))))
}

// load returns nothing if the file is missing or damaged, or if another user could have written it: it is code that we run.
func (c bytecodeCache) load() bytecode {
	f, err := os.OpenFile(string(c), os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	owner, known := info.Sys().(*syscall.Stat_t)
	if !known || int(owner.Uid) != os.Geteuid() || info.Mode()&0o022 != 0 {
		return nil
	}
	archive, err := zip.NewReader(f, info.Size())
	if err != nil {
		return nil
	}
	return readBytecode(archive)
}

// save replaces the file, and removes those of the oldest other builds. The checksums of the archive make a sync needless.
func (c bytecodeCache) save(compiled bytecode) error {
	if c == "" {
		return nil
	}
	folder := filepath.Dir(string(c))
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(folder, "engine-*.zip")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // unless it was renamed
	if err := errors.Join(compiled.writeArchive(f), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), string(c)); err != nil {
		return err
	}
	removeOldBytecode(folder)
	return nil
}

func (b bytecode) writeArchive(f *os.File) error {
	archive := zip.NewWriter(f)
	for _, path := range slices.Sorted(maps.Keys(b)) {
		file, err := archive.CreateHeader(&zip.FileHeader{Name: path, Method: zip.Store})
		if err != nil {
			return err
		}
		if _, err := file.Write(b[path]); err != nil {
			return err
		}
	}
	return archive.Close()
}

func removeOldBytecode(folder string) {
	names, _ := fs.Glob(os.DirFS(folder), "engine-*.zip")
	written := map[string]time.Time{}
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(folder, name)); err == nil {
			written[name] = info.ModTime()
		}
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(written[b].Compare(written[a]), cmp.Compare(a, b)) })
	for _, name := range names[min(len(names), keptBuilds):] {
		_ = os.Remove(filepath.Join(folder, name))
	}
}
