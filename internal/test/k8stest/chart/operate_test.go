//go:build programs

package chart

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

const runbook = "/docs/runbooks/kubernetes.md"

// operator follows the documentation against pods that run.
type operator struct {
	shell
	node  *kubelet
	store string // the folder of the object store
}

func newOperator(t *testing.T) operator {
	t.Helper()
	node, s := startKubelet(readerShell(t))
	var masters []string
	for n := range 3 {
		masters = append(masters, node.address(fmt.Sprint("lancemaster-", n), "8030"))
	}
	s = s.with("LANCEMASTER_ADDR="+strings.Join(masters, ","), "LANCEMASTER_TLS_CA=admin/ca.crt", "LANCEMASTER_TLS_CERT=admin/admin.crt",
		"LANCEMASTER_TLS_KEY=admin/admin.key")
	return operator{shell: s, node: node}
}

// follow runs the examples of a page that have these texts, with local addresses.
func (o operator) follow(page string, texts ...string) {
	o.t.Helper()
	local := strings.NewReplacer(append(o.node.masters(), "--host ", "--host 127.0.0.1,")...)
	for _, text := range texts {
		o.script(local.Replace(exampleOf(o.t, page, text)))
	}
}

func (o operator) refusesExample(message, page, text string) {
	o.t.Helper()
	o.refused(message, "bash", "-euc", exampleOf(o.t, page, text))
}

func (o operator) kubectl(args ...string) string {
	o.t.Helper()
	return o.run("kubectl", append([]string{"-n", namespace}, args...)...)
}

func (o operator) upgrade(values string) {
	o.t.Helper()
	o.run("helm", "upgrade", "lancemaster", "deploy/helm/lancemaster", "-n", namespace, "--reset-then-reuse-values", "--set", values)
}

func (o operator) awaitLog(pod, text string) {
	o.t.Helper()
	o.until(text, "cat", o.node.log(pod))
}

func (o operator) uid(pod string) string {
	o.t.Helper()
	return string(get[corev1.Pod](o.shell, namespace, "pod/"+pod).UID)
}

// stalls gives a rollout ample time to go on, which it must not.
func (o operator) stalls(set string) {
	o.t.Helper()
	o.refused("timed out", "kubectl", "-n", namespace, "rollout", "status", "statefulset/"+set, "--timeout=12s")
}

func (o operator) awaitThreeVoters() {
	o.t.Helper()
	o.until("3 voters; 1 may be lost now", "lancemaster", "cluster", "status")
	o.kubectl("rollout", "status", "statefulset/lancemaster")
}

func (o operator) clusterID() string {
	o.t.Helper()
	return regexp.MustCompile(`cluster (\d+), incarnation`).FindStringSubmatch(o.run("lancemaster", "cluster", "status"))[1]
}

// withStore starts an object store with the buckets lake and backups, and returns the file of its variables.
func (o operator) withStore() (operator, string) {
	o.t.Helper()
	o.store = o.t.TempDir()
	must(o.t, os.Mkdir(o.store+"/lake", 0o700))
	must(o.t, os.Mkdir(o.store+"/backups", 0o700))
	address := "127.0.0.1:" + freePorts(o.t, 1)[0]
	o.with("ROOT_ACCESS_KEY=test", "ROOT_SECRET_KEY=secret").start("versitygw", "--port", address, "--quiet", "posix", o.store)
	variables := []string{"AWS_ENDPOINT_URL=http://" + address, "AWS_ALLOW_HTTP=true", "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=secret"}
	o.shell = o.with(variables...)
	return o, write(o.t, o.dir+"/store.env", strings.Join(variables, "\n"))
}

func TestAClusterIsFoundedRolledBackedUpLostAndRestored(t *testing.T) {
	o, variables := newOperator(t).withStore()
	o.follow(manual, "tls ca")
	o.kubectl("create", "secret", "generic", "lancemaster-store", "--from-env-file", variables)
	o.follow(manual, "master.image=", "cluster init", "token create worker")
	o.kubectl("rollout", "status", "statefulset/lanceworker")
	o.awaitThreeVoters()
	o.wantNoWarnings("lancemaster-0", "lancemaster-1", "lancemaster-2", "lanceworker-0", "lanceworker-1")

	o.rollWorkersWithAWrongToken()
	o.rollMastersWhileOneIsDown()
	o.backUpAndRestore()
}

// wantNoWarnings reads the logs up to the end of each start. Later, a slow machine is reason enough for a warning.
func (o operator) wantNoWarnings(pods ...string) {
	o.t.Helper()
	for _, pod := range pods {
		for line := range strings.Lines(read(o.t, o.node.log(pod))) {
			var entry struct{ Level, Msg string }
			if json.Unmarshal([]byte(line), &entry) != nil || entry.Level != "INFO" {
				o.t.Errorf("%s: %s", pod, line)
			}
			if entry.Msg == "started" || entry.Msg == "the worker registers itself" {
				break
			}
		}
	}
}

func (o operator) rollWorkersWithAWrongToken() {
	o.t.Helper()
	kept := o.uid("lanceworker-0")
	o.script(`lancemaster token create revoked --role worker |
		kubectl -n $NS create secret generic wrong --from-file=worker/ --from-file=token=/dev/stdin
		lancemaster token revoke revoked`)
	o.upgrade("worker.secret=wrong")
	o.until("refused", "lancemaster", "worker", "list")
	o.stalls("lanceworker")
	if workers := o.run("lancemaster", "worker", "list"); o.uid("lanceworker-0") != kept || !strings.Contains(workers, "online") {
		o.t.Errorf("the other worker is gone:\n%s", workers)
	}

	o.run("helm", "rollback", "lancemaster", "-n", namespace)
	o.kubectl("rollout", "status", "statefulset/lanceworker")
}

func (o operator) rollMastersWhileOneIsDown() {
	o.t.Helper()
	held := o.uid("lancemaster-2")
	o.node.broken.Store("lancemaster-0", true)
	o.kubectl("wait", "pod/lancemaster-0", "--for=condition=ready=false", "--timeout=10m")
	o.upgrade("master.config.shutdown_timeout=15s")
	o.awaitLog("lancemaster-2", "the stop of this master waits")
	o.stalls("lancemaster")
	o.run("lancemaster", "settings", "set", "dispatch.paused=true") // needs the quorum
	if o.uid("lancemaster-2") != held {
		o.t.Error("a second master was stopped")
	}

	o.node.broken.Clear()
	o.awaitThreeVoters()
}

// backUpAndRestore has a job that is pending in the backup, and commits before the loss.
func (o operator) backUpAndRestore() {
	o.t.Helper()
	python := os.Getenv("LANCEMASTER_PYTHON")
	o.run(python, "-c", `import lance, pyarrow as pa; lance.write_dataset(pa.table({"id": range(1000)}), "s3://lake/db/items.lance")`)
	version := func() string {
		return o.run(python, "-c", `import lance; print(lance.dataset("s3://lake/db/items.lance").version)`)
	}
	o.script(`lancemaster catalog create lake s3://lake/db; lancemaster index create lake/items id --type btree`)
	o.follow(manual, "token create backup")
	o.script(`lancemaster settings set dispatch.paused=false; lancemaster job wait 1; lancemaster token create lost --role read`)
	cluster := o.clusterID()
	committed := version()
	o.refusesExample("has the data of a cluster already", runbook, "cluster init --from")

	worker := o.uid("lanceworker-0")
	o.follow(runbook, "delete pvc -l")
	for n := range 3 {
		o.awaitLog(fmt.Sprint("lancemaster-", n), "the disks of all members are empty")
	}
	o.stalls("lancemaster")
	o.refused("the disks of all members are empty", "lancemaster", "health")
	o.kubectl("wait", "pod/lanceworker-0", "--for=condition=ready", "--timeout=0s")
	if o.uid("lanceworker-0") != worker {
		o.t.Error("the outage has ended a worker")
	}

	o.follow(runbook, "lanceworker --replicas=0", "cluster init --from", "cluster add", "token list", "after-restore")
	o.awaitThreeVoters()
	o.refusesExample("has the data of a cluster already", runbook, "cluster init --from")
	if tokens := o.run("lancemaster", "token", "list"); o.clusterID() != cluster || strings.Contains(tokens, "lost") {
		o.t.Errorf("this is not the backup of cluster %s:\n%s", cluster, tokens)
	}
	o.script(`lancemaster settings set dispatch.paused=false; lancemaster job wait 1`)
	if now := version(); now != committed {
		o.t.Errorf("the job has committed again: the table went from version %s to %s", committed, now)
	}
	o.until("incarnation 2", "lancemaster", "snapshot", "inspect", "s3://backups/lancemaster/")
}

// The certificates here are in the layout of cert-manager.
func TestLostVolumesAreReplacedOrRecovered(t *testing.T) {
	o := newOperator(t)
	o.follow(manual, "tls ca")
	o.script(`kubectl -n $NS delete secret lancemaster-tls
		secret() { kubectl -n $NS create secret generic "$1-tls" --type=kubernetes.io/tls --from-file=tls.crt="$2.crt",tls.key="$2.key",pki/ca.crt; }
		for n in 0 1 2; do secret lancemaster-$n masters/lancemaster-$n; done
		secret lanceworker worker/worker`)
	o.follow(manual, "certificateSecrets", "cluster init")
	o.script(`lancemaster token create worker --role worker | kubectl -n $NS create secret generic lanceworker --from-file=token=/dev/stdin`)
	o.kubectl("rollout", "status", "statefulset/lanceworker")
	o.awaitThreeVoters()
	o.shell = o.with("ID="+o.clusterID(), "IMAGE=lancemaster:local")

	o.follow(runbook, "cluster replace")
	o.awaitThreeVoters()

	o.follow(runbook, "lanceworker --replicas=0")
	o.script(`kubectl -n $NS scale statefulset/lancemaster --replicas=0
		kubectl -n $NS delete pvc data-lancemaster-0 data-lancemaster-1
		kubectl -n $NS scale statefulset/lancemaster --replicas=3`)
	o.awaitLog("lancemaster-0", "member lancemaster-2 is of cluster")
	o.refusesExample("member lancemaster-2 is of cluster", manual, "cluster init")
	o.follow(runbook, "name: recover", "delete pod/recover")
	for _, pod := range []string{"lancemaster-0", "lancemaster-1"} {
		o.until("is a member", "lancemaster", "cluster", "add", pod, o.node.address(pod, "9010"))
	}
	o.awaitThreeVoters()
	o.until("worker", "lancemaster", "token", "list")
}
