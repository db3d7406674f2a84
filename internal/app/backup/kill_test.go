package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// The victim is this test binary in a new process. It kills itself between two steps of a restore or a recovery.
const (
	victimEnv = "LANCEMASTER_OFFLINE_VICTIM" // DIR INCARNATION [FILE]: restore FILE, or recover
	killAtEnv = "LANCEMASTER_OFFLINE_KILL_AT"
)

func init() {
	if words := strings.Fields(os.Getenv(victimEnv)); len(words) > 0 {
		if err := beVictim(words); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(0)
	}
}

func beVictim(words []string) error {
	left, err := strconv.Atoi(os.Getenv(killAtEnv))
	if err != nil {
		return err
	}
	step = func(name string) {
		if left--; left > 0 {
			return
		}
		fmt.Println(name)
		self, err := os.FindProcess(os.Getpid())
		if err == nil {
			err = self.Kill()
		}
		fmt.Println("survived", err)
		select {}
	}
	o := options(words[0])
	if o.Incarnation, err = strconv.ParseInt(words[1], 10, 64); err != nil {
		return err
	}
	if len(words) > 2 {
		_, err = Restore(context.Background(), o, words[2], true)
	} else {
		_, err = Recover(context.Background(), o)
	}
	return err
}

// killed runs the operation in a process that ends at a step, and returns that step's name. The name is empty if the
// operation finished first.
func killed(t *testing.T, at int, words ...string) (step string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = append(os.Environ(), victimEnv+"="+strings.Join(words, " "), killAtEnv+"="+strconv.Itoa(at))
	out, err := cmd.Output()
	if err == nil {
		return ""
	}
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok || exit.Exited() || ctx.Err() != nil {
		t.Fatalf("the victim ended with %v: %s", err, out)
	}
	return strings.TrimSpace(string(out))
}

// side says which content counts in a directory as a node would find it at its start.
func side(t *testing.T, dir string, old datadir.Identity, oldSum job.Hash) (isNew bool) {
	t.Helper()
	lock, err := datadir.Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := Settle(dir); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "new-data") {
			t.Errorf("%s is left", e.Name())
		}
	}
	id, readErr := datadir.Read(dir)
	if old.NodeID == "" && errors.Is(readErr, os.ErrNotExist) {
		wantFiles(t, dir, datadir.LockFile)
		return false
	}
	if err = errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	if id.InstanceID != old.InstanceID {
		return true
	}
	if stateHash(t, dir) != oldSum {
		t.Error("the state is not the identity's")
	}
	return false
}

// killEverywhere kills an operation at each of its steps, checks what is left, and runs it again to its end. Some of
// those runs are killed too. The former content must be kept whole, and the node must owe an incarnation.
func killEverywhere(t *testing.T, incarnation int64, fresh func(t *testing.T) (dir string, old datadir.Identity, oldSum, want job.Hash), file ...string) {
	t.Helper()
	turned := ""
	for at := 1; ; at++ {
		dir, old, oldSum, want := fresh(t)
		former, asideBefore := fingerprint(t, dir), len(aside(t, dir))
		words := append([]string{dir, strconv.FormatInt(incarnation, 10)}, file...)
		step := killed(t, at, words...)
		if step != "" {
			isNew := side(t, copyOf(t, dir), old, oldSum)
			switch {
			case isNew && turned == "":
				turned = step
			case !isNew && turned != "":
				t.Errorf("the old content counts, but the new one did at %q", turned)
			}
			if at%3 == 0 {
				killed(t, at, words...)
			}
			if step := killed(t, 1000, words...); step != "" {
				t.Fatalf("the operation is killed at %q", step)
			}
		}
		wantOwed(t, dir, incarnation, "10.0.0.1:9010")
		if stateHash(t, dir) != want {
			t.Error("the state is another")
		}
		if kept := aside(t, dir); old.NodeID == "" && len(kept) != 0 ||
			old.NodeID != "" && (len(kept) != asideBefore+1 || fingerprint(t, kept[asideBefore]) != former) {
			t.Errorf("kept are %v", kept)
		}
		if t.Failed() {
			t.Fatalf("that was after being killed at step %d, %q", at, step)
		}
		if step == "" {
			break
		}
	}
	if turned != "move begun" {
		t.Errorf("the new content counts from %q on", turned)
	}
}

func aside(t *testing.T, dir string) []string {
	t.Helper()
	kept, err := filepath.Glob(filepath.Join(dir, replacedPrefix+"*"))
	if err != nil {
		t.Fatal(err)
	}
	return kept
}

// copyOf copies a directory, so that looking at it changes nothing.
func copyOf(t *testing.T, dir string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestARestoreSurvivesKills(t *testing.T) {
	long.Test(t)
	t.Parallel()
	file, sum, _ := saveFile(t, testCluster, 6)
	t.Run("into nothing", func(t *testing.T) {
		t.Parallel()
		killEverywhere(t, 2, func(t *testing.T) (string, datadir.Identity, job.Hash, job.Hash) {
			return t.TempDir(), datadir.Identity{}, job.Hash{}, sum
		}, file)
	})
	t.Run("replacing", func(t *testing.T) {
		t.Parallel()
		killEverywhere(t, 2, func(t *testing.T) (string, datadir.Identity, job.Hash, job.Hash) {
			dir, id, oldSum := oldDir(t, testCluster, 2)
			return dir, id, oldSum, sum
		}, file)
	})
}

func TestARecoverySurvivesKills(t *testing.T) {
	long.Test(t)
	t.Parallel()
	killEverywhere(t, 2, func(t *testing.T) (string, datadir.Identity, job.Hash, job.Hash) {
		dir, id, sum, want, _ := lostMember(t)
		return dir, id, sum, want
	})
}

// Killed at any step, one incarnation is owed or the other, each with all of the data.
func TestARecoveryDoneOnceMoreSurvivesKills(t *testing.T) {
	long.Test(t)
	t.Parallel()
	killEverywhere(t, 9, func(t *testing.T) (string, datadir.Identity, job.Hash, job.Hash) {
		dir, _, _, want, _ := lostMember(t)
		recovered(t, options(dir))
		id, err := datadir.Read(dir)
		if err != nil {
			t.Fatal(err)
		}
		return dir, id, want, want
	})
}
