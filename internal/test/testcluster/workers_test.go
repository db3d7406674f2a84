package testcluster

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

func TestAWorkerGoesWithItsLineInTheTokensFile(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		file, worker := filepath.Join(t.TempDir(), "tokens"), auth.NewToken()
		write := func(token string) {
			check(t, os.WriteFile(file, fmt.Appendf(nil, "w worker %x\n", sha256.Sum256([]byte(token))), 0o600))
		}
		write(worker)
		c, leader := form(t, Config{Overrides: map[string]string{"http.tokens_file": file}})
		workers := func(want int) {
			t.Helper()
			await.Pass(time.Minute)
			if list, err := c.caller(t, "", leader).Backends(t.Context()); err != nil || len(list.Backends) != want {
				t.Fatalf("got %+v, %v; want %d workers", list, err, want)
			}
		}
		workers(0)
		_, err := c.caller(t, worker, c.others(leader)[0]).RegisterWorker(t.Context(), job.Address{Host: BackendAddr(0).String(), BePort: 1, HeartbeatPort: 2})
		check(t, err)
		workers(1)
		write(auth.NewToken())
		workers(0)
	})
}
