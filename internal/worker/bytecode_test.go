package worker

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func TestCachedBytecodeIsUsedOnlyIfItIsWholeAndPrivate(t *testing.T) {
	compiled := bytecode{"engine/__pycache__/job.pyc": []byte("the job"), "engine/safety/__pycache__/holds.pyc": []byte("the holds")}
	rewrite := func(change func([]byte) []byte) func(string) error {
		return func(path string) error {
			content, _ := os.ReadFile(path)
			return os.WriteFile(path, change(content), 0o600)
		}
	}
	for name, spoil := range map[string]func(path string) error{
		"cut off":  rewrite(func(b []byte) []byte { return b[:len(b)/2] }),
		"changed":  rewrite(func(b []byte) []byte { return bytes.Replace(b, []byte("the holds"), []byte("the molds"), 1) }),
		"writable": func(path string) error { return os.Chmod(path, 0o620) },
	} {
		cache := bytecodeCacheIn(filepath.Join(t.TempDir(), "new"))
		if err := cache.save(compiled); err != nil || !reflect.DeepEqual(cache.load(), compiled) {
			t.Fatalf("got %v, %v", cache.load(), err)
		}

		if err := spoil(string(cache)); err != nil {
			t.Fatal(err)
		}

		if got := cache.load(); got != nil {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestTheCacheKeepsFewBuilds(t *testing.T) {
	folder := t.TempDir()
	for i := range 2 * keptBuilds {
		if err := bytecodeCache(filepath.Join(folder, fmt.Sprintf("engine-%d.zip", i))).save(bytecode{}); err != nil {
			t.Fatal(err)
		}
	}

	if left, _ := os.ReadDir(folder); len(left) != keptBuilds {
		t.Errorf("got %v", left)
	}
}
