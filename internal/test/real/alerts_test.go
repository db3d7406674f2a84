//go:build real

package real

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// monitored is a cluster that Prometheus watches.
type monitored struct {
	*cluster
	prometheus *prometheus
}

// Each event fires the alert that names its table, catalog or worker. That survives a failover, and the runbook's cure resolves it.
func TestAlerts(t *testing.T) {
	program := os.Getenv("LANCEMASTER_PROMETHEUS")
	if program == "" {
		t.Skip("make alerts runs it")
	}
	c := monitored{cluster: newCluster(t)}
	c.lanceEnv = c.s3.Env()
	for _, name := range []string{"kept/damaged", "kept/misruled", "kept/whole", "unruled"} {
		c.address = c.s3.Bucket + "/db/" + name + ".lance"
		c.lance("make", "400")
	}
	c.run("keep", "lake/kept/*", "--index", "id", "--keep-versions", "7d")
	c.prometheus = launchPrometheus(t, program, c.addresses)
	c.prometheus.await(`sum(lancemaster_job_outcomes_total{state="COMMITTED"}) >= 3`)

	c.scaleDown()
	tables := c.breakTables()
	c.loseStore(tables)
	c.run("repair", "lake/kept/damaged", "--yes")
	c.run("repair", "lake/unruled", "--yes")
	c.run("keep", "lake/kept/misruled", "--index", "id")
	c.prometheus.resolve(tables...)
	c.loseWorkers()
}

func (c monitored) failover() {
	old := c.leader()
	old.Kill()
	c.leader()
	old.Process = old.start()
}

func (c monitored) prints(command string, want ...string) string {
	c.t.Helper()
	out := programs.Run(c.t, c.env, programs.Path(c.t, "lancemaster"), command).Stdout
	for _, text := range want {
		if !strings.Contains(out, text) {
			c.t.Errorf("%s lacks %q:\n%s", command, text, out)
		}
	}
	return out
}

// scaleDown stops a worker of the healthy cluster. Only the alerts about this machine's own disk may fire.
func (c monitored) scaleDown() {
	c.prometheus.await("lancemaster_backends_online == 2")
	c.workers[1].Terminate()
	c.prometheus.await("lancemaster_backends_online == 1")
	c.failover()
	c.prometheus.outlast(alertWindow + alertDelay)
	if fired := c.prometheus.series(`last_over_time(ALERTS{alertstate="firing",alertname!~"Lancemaster(Disk.*|JournalSlow)"}[1h])`); len(fired) > 0 {
		c.t.Errorf("a healthy cluster has fired %v", fired)
	}
}

func (c monitored) breakTables() []alert {
	for _, name := range []string{"kept/damaged", "unruled"} {
		files, err := filepath.Glob(filepath.Join(c.s3.Folder, "db", name+".lance", "data", "*.lance"))
		if err != nil || len(files) == 0 {
			c.t.Fatalf("%s has no data file: %v", name, err)
		}
		if err := os.Remove(files[0]); err != nil {
			c.t.Fatal(err)
		}
		if c.lancemaster("verify", "lake/"+name) == 0 {
			c.t.Fatalf("%s is taken for whole", name)
		}
	}
	c.run("keep", "lake/kept/misruled", "--index", "kind:ivf_pq")
	alerts := []alert{
		c.prometheus.fires("LancemasterTableDamaged", "lake/kept/damaged"),
		c.prometheus.fires("LancemasterTableDamaged", "lake/unruled"),
		c.prometheus.fires("LancemasterTablesNeedAttention", "lake/kept/misruled needs attention (COLUMN)"),
	}
	for _, command := range []string{"status", "doctor"} {
		c.prints(command, "lancemaster repair lake/kept/damaged", "lancemaster repair lake/unruled", "lake/kept/misruled")
	}
	c.prints("status", "Critical")
	if c.lancemaster("doctor") != 1 {
		c.t.Error("the doctor does not fail while critical alerts fire")
	}
	return alerts
}

// loseStore has new leaders meet a store that is down, and then a wrong key.
func (c monitored) loseStore(tables []alert) {
	for _, outage := range []struct {
		code       string
		begin, end func()
	}{
		{"STORE_UNREACHABLE", c.s3.Kill, func() { c.s3.Restart(c.t) }},
		{
			"ACCESS_DENIED",
			func() { c.run("catalog", "update", "lake", "--option", "aws_access_key_id=wrong") },
			func() { c.run(append([]string{"catalog", "update", "lake"}, c.s3.Options()...)...) },
		},
	} {
		outage.begin()
		c.failover()
		catalog := c.prometheus.fires("LancemasterCatalogUnreadable", "lake cannot be listed ("+outage.code+")")
		c.prometheus.await("lancemaster_upkeep_tables == 3")
		if out := c.prints("status", "3 tables under rules", "catalog lake cannot be listed", "lake/kept/damaged"); strings.Contains(out, "applies to no table") {
			c.t.Errorf("status blames the rule:\n%s", out)
		}
		c.failover()
		c.prometheus.stillFire(append([]alert{catalog}, tables...)...)
		outage.end()
		c.prometheus.resolve(catalog)
	}
	c.prometheus.stillFire(tables...)
}

// loseWorkers kills the worker that has come back from its stop, and removes the other one.
func (c monitored) loseWorkers() {
	victim := c.workers[1]
	victim.Process = victim.start()
	port := victim.ExpectLine(`registers itself.*\bport"?[=:](\d+)`)[1]
	c.prometheus.await("lancemaster_backends_online == 2")
	victim.Kill()
	c.workers[0].Terminate()
	down := c.prometheus.fires("LancemasterBackendDown", "127.0.0.1:"+port)
	none := c.prometheus.fires("LancemasterNoBackendUp", "No worker")
	c.failover()
	c.prometheus.stillFire(down, none)

	c.run("worker", "remove", down.Labels["backend_id"])
	c.prometheus.resolve(down)
	c.prometheus.stillFire(none)
	c.workers[0].Process = c.workers[0].start()
	c.prometheus.resolve(none)
}
