//go:build real

package real

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// moduleEnv lets a Python module of this folder import the robustness harness and the engine, and find the programs.
func moduleEnv(t testing.TB) []string {
	t.Helper()
	path := script(t, "..") + string(filepath.ListSeparator) + script(t, "../../worker")
	return []string{"PYTHONPATH=" + path, "PYTHONDONTWRITEBYTECODE=1", "LANCEMASTER_BIN=" + os.Getenv("LANCEMASTER_BIN")}
}

// runModule runs a Python module of this folder, and returns its output.
func runModule(t testing.TB, env []string, name string, args ...string) string {
	t.Helper()
	p := programs.Launch(t, name, append(moduleEnv(t), env...), python, append([]string{"-m", "real." + name}, args...)...)
	if p.Wait(fleetPatience); p.ExitCode() != 0 {
		t.Fatalf("%s %q: %s", name, args, p.Out())
	}
	return p.Out()
}

func TestDamageThatCrashesTheDecoder(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"files", "s3"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			folder, env := t.TempDir(), []string{"XDG_STATE_HOME=" + t.TempDir()}
			address := folder
			if store == "s3" {
				s3 := programs.LaunchS3(t)
				address, folder, env = s3.Bucket+"/db", filepath.Join(s3.Folder, "db"), append(env, s3.Env()...)
			}
			runModule(t, env, "damage", address, folder)
		})
	}
}

// cost is that of a command with all its processes.
type cost struct{ seconds, megabytes float64 }

func (c cost) String() string { return fmt.Sprintf("%.2f s, %.0f MB", c.seconds, c.megabytes) }

// costs runs commands in turns, and returns the least time and the most memory of each.
func costs(b *testing.B, commands ...[]string) []cost {
	b.Helper()
	found := make([]cost, len(commands))
	for range 3 {
		for i, command := range commands {
			var c cost
			out := runModule(b, nil, "verification", append([]string{"time"}, command...)...)
			if _, err := fmt.Sscan(out, &c.seconds, &c.megabytes); err != nil {
				b.Fatal(out, err)
			}
			found[i] = cost{min(c.seconds, cmp.Or(found[i].seconds, math.Inf(1))), max(c.megabytes, found[i].megabytes)}
		}
	}
	return found
}

const fullRead = "import sys, lance\nfor _ in lance.dataset(sys.argv[1]).to_batches(): pass"

// BenchmarkVerify times whole commands, with their start, on tables in the page cache.
func BenchmarkVerify(b *testing.B) {
	program := programs.Path(b, "lancemaster")
	for _, rows := range []int{scaled(b, 300_000), scaled(b, 3_000_000)} {
		address := filepath.Join(b.TempDir(), "items.lance")
		runModule(b, nil, "verification", "make", address, strconv.Itoa(rows))
		verify := []string{program, "verify", address, "--python", python, "--data", b.TempDir()}
		c := costs(b, verify, []string{program, "scan", address},
			append(verify[:len(verify):len(verify)], "--read-data"), []string{python, "-c", fullRead, address})
		work := fmt.Sprintf("%d rows of 768 dimensions", rows)
		figure("verify, "+work, c[0].String(), c[1].String()+" for scan", "-")
		figure("verify --read-data, "+work, fmt.Sprintf("%s, %.2fx", c[2], c[2].seconds/c[3].seconds),
			c[3].String()+" for a full read in pylance", "at most 1.5x")
	}
}
