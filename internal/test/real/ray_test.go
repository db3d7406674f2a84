//go:build real

package real

import (
	"os"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// rayCluster runs until SIGTERM. It tells when a build has begun there.
const rayCluster = `
import ray, signal, threading
print("RAY_ADDRESS=" + ray.init(num_cpus=2, include_dashboard=False).address_info["gcs_address"], flush=True)
stop = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stop.set())
while not stop.wait(0.5):
    if ray._private.state.actors():
        print("a build has begun", flush=True)
        stop.wait()
`

// A job that asks for Ray passes the usual workers by, and is built on the cluster. `make ray` runs this.
func TestRay(t *testing.T) {
	withRay := os.Getenv("LANCEMASTER_RAY")
	if withRay == "" {
		t.Skip("make ray runs this")
	}
	c := newCluster(t)
	c.address, c.lanceEnv = c.s3.Bucket+"/db/items.lance", c.s3.Env()
	c.lance("make", "100000")
	ray := programs.Launch(t, "ray", nil, withRay, "-c", rayCluster)
	c.env = append(c.env, strings.TrimSpace(ray.ExpectLine(`RAY_ADDRESS=\S+\n`)[0]))
	c.worker(programs.FreeAddresses(t, 4), "--engine", "ray", "--python", withRay)

	c.run("index", "create", "lake/items", "vec", "--engine", "ray", "--wait")
	ray.ExpectLine("a build has begun")
	if l := c.look("vec_idx"); l.Indexes != 1 || l.Segments != 1 || l.Covered != l.Rows || !l.Used {
		t.Errorf("the table has %+v", l)
	}
}
