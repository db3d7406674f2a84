//go:build real && linux

package real

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// One command and one rule have all tables of all buckets maintained, also one that Spark writes.
func TestSeaweedMaintenance(t *testing.T) {
	t.Parallel()
	l := newLake(t)
	tables := []*table{l.createTable("shop/eu/items", 2000), l.createTable("shop/eu/archive/items", 2000)}
	events := l.createSparkTable()
	l.launchCluster(maintainer)
	l.succeeds("catalog", "create", "lake", l.catalog.URL, withAPIKey)
	// A rule would wait for minutes, to see whether Spark goes on.
	written := l.files(events.address + "/data/")
	l.succeeds("index", "create", events.name, "vec", "--wait")
	l.succeeds("table", "compact", events.name, "--wait")

	l.says("keep lake/** --index vec --index id --lag 10s --keep-versions 7d", "3 tables under")
	tables = append(tables, l.createTable("media/raw/images", 2000))
	l.awaitSays("catalog tables lake", "media/raw/images")
	l.succeeds("keep", "lake/**", "--rows", "100") // a change of the rule looks for new tables at once
	l.checkRule(tables)

	l.pauseRules()
	l.succeeds(append(cleanupOf(events), "--wait")...)
	l.expectCompactedFilesGone(events, written)
	l.checkRepair(tables[0])
	l.checkKeyIsReused(tables[1])
	l.checkSparkWritesOn()
	l.succeeds("table", "optimize", events.name, "--wait")
	l.awaitIndexed(events, "vec_idx")
	l.says("verify lake/** --read-data", "4 healthy")
	for _, tb := range tables {
		tb.script(`
expected = [*range(2000), *(turn * 1_000_000 + i for turn in range(1, 13) for i in range(100))]
assert sorted(lance.dataset(uri).to_table()["id"].to_pylist()) == expected`)
	}
	t.Logf("requests to the catalog: %+v", l.catalog.requests())
	l.checkCanary()
}

// checkRule has the rule build indexes, index new rows, compact and clean up.
func (l *lake) checkRule(tables []*table) {
	written := map[*table][]string{}
	for _, tb := range tables {
		l.awaitIndexed(tb, "vec_idx", "id_idx")
		tb.lance("append", "12")
		written[tb] = l.files(tb.address + "/data/")
	}
	for _, tb := range tables {
		l.awaitSays("job list --state COMMITTED --table "+tb.name, "COMPACT")
		l.awaitIndexed(tb, "vec_idx", "id_idx")
	}
	l.awaitRetention()
	l.succeeds("keep", "lake/**", "--keep-versions", "1s", "--fresh-handles")
	for _, tb := range tables {
		l.awaitSays("job list --state COMMITTED --table "+tb.name, "CLEANUP")
		l.expectCompactedFilesGone(tb, written[tb])
	}
}

func (l *lake) expectCompactedFilesGone(tb *table, written []string) {
	l.t.Helper()
	const least = 8 // fragments that make a compaction due
	if left := l.files(tb.address + "/data/"); len(without(written, left)) < least {
		l.t.Errorf("%s had the files %q; after a compaction and a cleanup it has %q", tb.name, written, left)
	}
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

// pauseRules returns when no job of a rule is open.
func (l *lake) pauseRules() {
	l.succeeds("settings", "set", "upkeep.paused=true")
	for _, j := range decoded[api.Jobs](l.t, l.succeeds("job", "list", "-o", "json")).Jobs {
		if j.Result == nil {
			l.awaitJob(fmt.Sprint(j.ID))
		}
	}
}

// checkKeyIsReused reads a table that has no job.
func (l *lake) checkKeyIsReused(tb *table) {
	before := l.catalog.requests().vendings[tb.catalogID()]
	for range 5 {
		l.succeeds("table", "show", tb.name)
	}
	if more := l.catalog.requests().vendings[tb.catalogID()] - before; more > 1 {
		l.t.Errorf("five reads of an idle table have cost %d keys", more)
	}
}

// checkRepair loses a file of a table's scalar index.
func (l *lake) checkRepair(tb *table) {
	for _, uri := range l.files(tb.address + "/_indices/") {
		if filepath.Base(uri) == "page_data.lance" {
			l.remove(uri)
		}
	}
	if r := l.command("verify", tb.name); r.Code != exitDamaged || !strings.Contains(r.Stdout, "id_idx") {
		l.t.Fatalf("the lost file is not found: %s", r)
	}
	l.succeeds("repair", tb.name, "--yes")
	l.awaitIndexed(tb, "vec_idx", "id_idx")
}

// sparkRows are those from n = %d up to %d, in 10 fragments.
const sparkRows = `INSERT INTO lake.logs.app.events
	SELECT id, 0, transform(sequence(1, 32), i -> float(pmod(hash(id, i), 1000) / 1000)) FROM range(%d, %d, 1, 10)`

func (l *lake) createSparkTable() *table {
	l.createNamespaces("logs/app/events")
	l.spark(
		`CREATE TABLE lake.logs.app.events (n BIGINT, note INT, vec ARRAY<FLOAT> NOT NULL) TBLPROPERTIES ('vec.arrow.fixed-size-list.size' = '32')`,
		fmt.Sprintf(sparkRows, 0, 2000),
		`DELETE FROM lake.logs.app.events WHERE n % 10 = 0`,
	)
	return l.table("logs/app/events")
}

func (l *lake) checkSparkWritesOn() {
	found := l.spark(
		fmt.Sprintf(sparkRows, 2000, 2500),
		`UPDATE lake.logs.app.events SET note = 1 WHERE n % 7 = 0`,
		`DELETE FROM lake.logs.app.events WHERE n < 100`,
		`SELECT n, note FROM lake.logs.app.events ORDER BY n`,
	)
	var want [][2]int
	for n := 100; n < 2500; n++ {
		switch {
		case n < 2000 && n%10 == 0:
		case n%7 == 0:
			want = append(want, [2]int{n, 1})
		default:
			want = append(want, [2]int{n, 0})
		}
	}
	if !slices.Equal(found, want) {
		l.t.Errorf("Spark finds %d rows, want %d: %v", len(found), len(want), found)
	}
}

// spark runs statements through the catalog, and returns the rows of the last one. Its connector asks for no vended keys.
func (l *lake) spark(statements ...string) [][2]int {
	l.t.Helper()
	env := slices.Concat(moduleEnv(l.t), l.applicationEnv(), []string{"KEY=" + application.apiKey(), "TMPDIR=" + l.folder})
	p := programs.Launch(l.t, "spark", env, os.Getenv("LANCEMASTER_SPARK"), append([]string{"-m", "real.spark", l.direct}, statements...)...)
	if p.Wait(2 * patience); p.ExitCode() != 0 {
		l.t.Fatalf("Spark has ended with exit code %d", p.ExitCode())
	}
	return decoded[[][2]int](l.t, p.ExpectLine(`(?m)^rows (.*)$`)[1])
}

// A build, a cleanup and a commit outlast several keys, a failover, and an outage of the catalog, in their first attempts.
// With LANCEMASTER_KEY_LIFE=real the keys last as long as SeaweedFS says.
func TestSeaweedLongJobs(t *testing.T) {
	t.Parallel()
	l := newLake(t)
	life := 12 * time.Second
	create := []string{"catalog", "create", "lake", l.catalog.URL, withAPIKey}
	if os.Getenv("LANCEMASTER_KEY_LIFE") == "real" {
		life = realKeyLife
		create = append(create, "--option=timeout=1h") // for a stalled request
	} else {
		l.catalog.keyLife.Store(int64(life))
	}
	built := l.createTable("shop/eu/items", 2000)
	committing := l.createTable("shop/eu/orders", 100)
	cleaned := l.createTable("logs/app/events", 100)
	obsolete := l.overwrite(cleaned)
	l.launchCluster(maintainer)
	l.succeeds(create...)

	stall := l.store.stallJobs(t, built.address+"/_indices/", cleaned.address+retiredManifest, committing.address+"/_transactions/")
	commit := l.submit("index", "create", committing.name, "id")
	await.Until(t, patience, "the commit begins", func() bool { return stall.keysUsed(committing) > 0 })
	jobs := []string{l.submit("index", "create", built.name, "vec"), l.submit(cleanupOf(cleaned)...)}
	awaitNextKeys := func() {
		t.Helper()
		for _, tb := range []*table{built, cleaned} {
			before := stall.keysUsed(tb)
			programs.Eventually(t, patience+2*life, func() string {
				if stall.keysUsed(tb) <= max(before, 1) {
					return fmt.Sprintf("the job of %s has not gone on with another key after %d", tb.name, before)
				}
				return ""
			})
		}
	}
	awaitNextKeys()
	await.Until(t, patience+life, "the commit goes on with another key", func() bool { return stall.keysUsed(committing) > 1 })
	l.cluster.leader().Kill()
	l.cluster.leader()
	awaitNextKeys()

	l.catalog.away.Store(true)
	l.awaitClock(time.Now().Add(life + 5*time.Second)) // every key expires, and the jobs need another
	for _, id := range jobs {
		if j := l.job(id); j.State != job.StateRunning {
			t.Fatalf("without the catalog, the job is %s: %s", j.State, l.succeeds("job", "explain", id))
		}
	}
	l.checkCanary()
	stall.lift()
	l.catalog.away.Store(false)

	for _, id := range append(jobs, commit) {
		l.awaitFirstAttemptCommits(id)
	}
	if expired := l.store.expiredRequests(); len(expired) > 0 {
		t.Fatalf("requests with expired keys:\n%s", strings.Join(expired, "\n"))
	}
	l.awaitIndexed(built, "vec_idx")
	l.awaitIndexed(committing, "id_idx")
	l.expectFiles(cleaned, nil, obsolete)
	t.Logf("the build has used %d keys, and the cleanup %d; requests to the catalog: %+v", stall.keysUsed(built), stall.keysUsed(cleaned), l.catalog.requests())
	l.checkCanary()
}

// The commit that creates the probe's table cannot renew its key. If that expires, the job gets another attempt.
func TestSeaweedExpiredKey(t *testing.T) {
	t.Parallel()
	l := newLake(t)
	l.catalog.keyLife.Store(int64(6 * time.Second))
	tb := l.createTable("shop/eu/items", 100)
	l.launchCluster(maintainer)
	l.succeeds("catalog", "create", "lake", l.catalog.URL, withAPIKey)
	stall := l.store.stallJobs(t, tb.address+"/_lancemaster_probe/")
	id := l.submit("index", "create", tb.name, "id")
	await.Until(t, patience, "a request has an expired key", func() bool { return len(l.store.expiredRequests()) > 0 })
	l.catalog.keyLife.Store(0)
	stall.lift()
	if j := l.awaitJob(id); j.State != job.StateCommitted {
		t.Errorf("the job is %s: %s", j.State, l.succeeds("job", "history", id))
	}
	l.checkCanary()
}

// Tasks on Ray renew the key of their job.
func TestSeaweedRay(t *testing.T) {
	t.Parallel()
	const life = 12 * time.Second
	l := newLake(t)
	l.catalog.keyLife.Store(int64(life))
	tb := l.createTable("shop/eu/items", 100_000)
	l.launchCluster(maintainer)
	l.succeeds("catalog", "create", "lake", l.catalog.URL, withAPIKey)
	withRay := os.Getenv("LANCEMASTER_RAY")
	ray := programs.Launch(t, "ray", l.env, withRay, script(t, "../../worker/engine/tests/raycluster.py"))
	l.cluster.env = slices.Concat(l.env, strings.Fields(ray.ExpectLine(`RAY_.*RAY_ADDRESS=\S+\n`)[0]))
	l.processes = append(l.processes, ray, l.cluster.worker(programs.FreeAddresses(t, 4), "--engine", "ray", "--python", withRay))
	l.alsoSearched = ray.ExpectLine(`its files are in (\S+)\n`)[1]

	stall := l.store.stallJobs(t, tb.address+"/_indices/") // only tasks write there before the parts are joined
	id := l.submit("index", "create", tb.name, "id", "--engine", "ray")
	await.Until(t, patience+3*life, "a task goes on with another key", func() bool { return stall.keysUsed(tb) > 1 })
	l.catalog.away.Store(true)
	l.awaitClock(time.Now().Add(life + 5*time.Second))
	l.checkCanary()
	stall.lift()
	l.catalog.away.Store(false)

	l.awaitFirstAttemptCommits(id)
	if shown := l.succeeds("job", "show", id); strings.Contains(shown, "not spread") || len(l.store.expiredRequests()) > 0 {
		t.Errorf("%s\nrequests with expired keys: %q", shown, l.store.expiredRequests())
	}
	ray.ExpectLine("a node has joined")
	l.awaitIndexed(tb, "id_idx")
	l.checkCanary()
}

// retiredManifest begins the path of the first file that a cleanup writes.
const retiredManifest = "/_versions/retired."

func (l *lake) awaitFirstAttemptCommits(id string) {
	l.t.Helper()
	if j := l.awaitJob(id); j.State != job.StateCommitted || len(j.Attempts) > 1 {
		l.t.Errorf("the job is %s after %d attempts: %s", j.State, len(j.Attempts), l.succeeds("job", "history", id))
	}
}

// overwrite writes a table's rows again, and returns the data files that it no longer needs. They are older than the
// retention of cleanupOf.
func (l *lake) overwrite(tb *table) (obsolete []string) {
	obsolete = l.files(tb.address + "/data/")
	tb.script(`lance.write_dataset(lance.dataset(uri).to_table(), uri, mode="overwrite")`)
	l.awaitRetention()
	return obsolete
}

// awaitRetention lets the versions that exist become older than a retention of one second.
func (l *lake) awaitRetention() { l.awaitClock(time.Now().Add(2 * time.Second)) }

// awaitClock waits for something to expire.
func (l *lake) awaitClock(end time.Time) {
	await.Poll(100*time.Millisecond, time.Until(end)+patience, func() bool { return time.Now().After(end) })
}

func cleanupOf(tb *table) []string {
	return []string{"table", "cleanup", tb.name, "--older-than", "1s", "--fresh-handles"}
}

func (l *lake) expectFiles(tb *table, kept, gone []string) {
	l.t.Helper()
	files := l.files(tb.address + "/")
	if lost := without(kept, files); len(lost) > 0 {
		l.t.Errorf("these files are lost: %q", lost)
	}
	if len(without(gone, files)) < len(gone) {
		l.t.Errorf("some of %q are still among %q", gone, files)
	}
}

// The search for clones reads each table with its own key. If it gets none for one, nothing is deleted.
// If the catalog is away during the second search, the cleanup waits.
func TestSeaweedClones(t *testing.T) {
	t.Parallel()
	l := newLake(t)
	source := l.createTable("shop/eu/items", 100)
	l.createNamespaces("shop/lab/copy")
	source.script(`lance.dataset(uri).shallow_clone("s3://shop/lab/copy", 1)`)
	l.post("table", "shop/lab/copy", "register", `{"location": "s3://shop/lab/copy"}`)
	cloned := l.overwrite(source)
	obsolete := without(l.overwrite(source), cloned)
	l.catalog.denied.Store("shop/lab/copy", true)
	l.launchCluster(maintainer)
	l.succeeds("catalog", "create", "lake", l.catalog.URL, withAPIKey)

	all := l.files(source.address + "/")
	l.says(strings.Join(cleanupOf(source), " ")+" --wait", "clone", "shop/lab/copy", "denies access", "next: remove that cause")
	l.expectFiles(source, all, nil)

	l.catalog.denied.Clear()
	stall := l.store.stallJobs(t, source.address+retiredManifest)
	id := l.submit(cleanupOf(source)...)
	await.Until(t, patience, "the cleanup retires a version", func() bool { return stall.keysUsed(source) > 0 })
	l.catalog.away.Store(true)
	stall.lift()
	await.Until(t, patience, "the second search asks again and again", func() bool { return l.catalog.requests().whileAway > 5 })
	l.catalog.away.Store(false)
	l.awaitFirstAttemptCommits(id)
	l.expectFiles(source, cloned, obsolete)
	l.table("shop/lab/copy").script(`assert lance.dataset(uri).to_table()["id"].to_pylist() == list(range(100))`)
	l.checkCanary()
}

func TestSeaweedReadOnlyKey(t *testing.T) {
	t.Parallel()
	l := newLake(t)
	tb := l.createTable("shop/eu/items", 1000)
	before := l.files(tb.address + "/")
	l.launchCluster(spectator)
	l.succeeds("catalog", "create", "lake", l.catalog.URL, withAPIKey)
	l.succeeds("verify", tb.name)
	l.says("verify "+l.catalog.URL+" --option=rest.header.x-api-key=env:OTHER", "is not used", "catalog update lake")

	id := l.submit("index", "create", tb.name, "id")
	why := l.awaitJob(id).Why
	if why.Code != "ACCESS_DENIED" || !strings.Contains(why.Detail, "read-only") || why.Next == "" {
		t.Errorf("the job has ended because of %+v", why)
	}
	l.says("job show "+id, "ACCESS_DENIED", "read-only", "next")
	l.succeeds("keep", "lake/**", "--index", "kind")
	l.awaitSays("table show "+tb.name, "ACCESS_DENIED", "read-only", "next")
	if after := l.files(tb.address + "/"); !slices.Equal(after, before) {
		t.Errorf("the table had the files %q, and has %q", before, after)
	}
	l.checkCanary()
}

func TestSeaweedRevokedKey(t *testing.T) {
	t.Parallel()
	l := newLake(t)
	tb := l.createTable("shop/eu/items", 1000)
	l.launchCluster(maintainer)
	l.succeeds("catalog", "create", "lake", l.catalog.URL, withAPIKey)
	l.succeeds("keep", "lake/**", "--index", "id")
	l.awaitIndexed(tb, "id_idx")
	l.succeeds("doctor")

	l.revokeMaintainer()
	l.awaitSays("doctor", "denies access")
	l.awaitSays("table show "+tb.name, "denies access", "next")
	l.awaitSays("index create "+tb.name+" kind --wait", "denies access", "next")
	l.checkCanary()
}

// The catalog names an endpoint, but vends no key. A key of lancemaster's own must not go there instead.
func TestSeaweedWithoutVending(t *testing.T) {
	t.Parallel()
	const ownKey = "AKIAOFOUROWN"
	for name, env := range map[string][]string{
		"no key":  nil,
		"own key": {"AWS_ACCESS_KEY_ID=" + ownKey, "AWS_SECRET_ACCESS_KEY=own-secret", "AWS_REGION=us-east-1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLake(t, withoutVending)
			l.env = append(l.env, env...)
			tb := l.createTable("shop/eu/items", 1000)
			l.launchCluster(maintainer)
			l.succeeds("catalog", "create", "lake", l.catalog.URL, withAPIKey)
			l.succeeds("keep", "lake/**", "--index", "id")
			l.awaitSays("table show "+tb.name, "vends no key", "next")
			l.says("doctor", "vends no key")
			l.says("index create "+tb.name+" kind --wait", "vends no key")
			l.says("verify "+tb.name, "vends no key")
			l.env = append(l.env, "KEY="+maintainer.apiKey())
			l.says("scan "+l.catalog.URL+" "+withAPIKey, "vends no key")
			if l.store.hasSeen(ownKey) {
				t.Error("our own key was sent to the endpoint that the catalog has named")
			}
			l.checkCanary()
		})
	}
}

// Tokens are renewed, and listings have many pages.
func TestSeaweedOAuth(t *testing.T) {
	t.Parallel()
	l := newLake(t)
	l.catalog.smallPages.Store(true)
	names := []string{"logs/app/events", "shop/eu/archive/items", "shop/eu/items", "shop/eu/orders", "shop/us/items"}
	for _, name := range names {
		l.createTable(name, 100)
	}
	l.launchCluster(maintainer)
	l.succeeds("catalog", "create", "lake", l.catalog.URL,
		"--option", "rest.oauth.client_id="+maintainer.id, "--option", "rest.oauth.client_secret=env:SECRET")
	for _, name := range names[:3] { // each needs a new key, and so a valid token
		listed := decoded[api.TableNames](t, l.succeeds("catalog", "tables", "lake", "-o", "json"))
		if !slices.Equal(listed.Tables, names) || len(listed.Skipped) > 0 {
			t.Errorf("listed %+v", listed)
		}
		l.awaitClock(time.Now().Add(oauthLife))
		l.succeeds("index", "create", "lake/"+name, "id", "--wait")
	}
	if tokens, requests := len(l.catalog.issuedTokens()), l.catalog.requests(); tokens < 4 || requests.laterPages == 0 {
		t.Errorf("%d tokens were issued, for the requests %+v", tokens, requests)
	}
	l.checkCanary()
}

// scan and run take the catalog's URL.
func TestSeaweedWithoutCluster(t *testing.T) {
	t.Parallel()
	l := newLake(t)
	tables := []*table{l.createTable("shop/eu/items", 2000), l.createTable("logs/app/events", 2000)}
	l.env = append(l.env, "KEY="+maintainer.apiKey())
	noMaster := programs.FreeAddresses(t, 1)[0]
	scan := fmt.Sprint("scan ", l.catalog.URL, " ", withAPIKey, " --addr ", noMaster)
	l.says(scan+" -o json", "shop/eu/items", "logs/app/events")
	l.says(scan, "2 tables read")
	l.succeeds("run", l.catalog.URL, withAPIKey, "--index", "vec", "--data", t.TempDir(), "--python", python)
	for _, tb := range tables {
		l.awaitIndexed(tb, "vec_idx")
	}
	l.succeeds(strings.Fields(scan + " --listing")...)
	l.says(fmt.Sprint("scan ", l.catalog.URL, "/shop/eu/items.lance ", withAPIKey, " --addr ", noMaster), "1 table read")
	l.says(fmt.Sprint("reclaim ", l.catalog.URL, "/shop ", withAPIKey, " --erase --yes --data ", t.TempDir(), " --python ", python), "Erased 1 of 1 table")
	l.checkCanary()
}
