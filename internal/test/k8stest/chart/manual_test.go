//go:build programs

package chart

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	corev1 "k8s.io/api/core/v1"
)

const (
	apiHost = "lancemaster-api.lancemaster.svc"
	manual  = "/docs/reference/kubernetes.md"
)

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// example returns the commands of the manual that have a text.
func example(t *testing.T, text string) string {
	t.Helper()
	return exampleOf(t, manual, text)
}

func exampleOf(t *testing.T, page, text string) string {
	t.Helper()
	for _, block := range shellBlock.FindAllStringSubmatch(read(t, repository+page), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("no example has %q", text)
	return ""
}

// readerShell is in an empty folder beside the chart, with the variables that the examples expect.
func readerShell(t *testing.T) shell {
	t.Helper()
	s := controlPlane(t).with("NS=lancemaster", "REGISTRY=test", "TAG=local")
	s.dir = t.TempDir()
	deploy, err := filepath.Abs(repository + "/deploy")
	must(t, err)
	must(t, os.Symlink(deploy, s.dir+"/deploy"))
	return s
}

func (s shell) script(commands string) {
	s.t.Helper()
	s.run("bash", "-euo", "pipefail", "-c", commands)
}

// There is no cluster DNS, so the names are checked against the certificates, and then one master and one worker run with
// loopback addresses in their place.
func TestTheDocumentedInstallationRunsTheProgram(t *testing.T) {
	s := readerShell(t)
	s.script(example(t, "tls ca") + example(t, "master.image="))
	node := connect(s)
	var master container
	var pod corev1.Pod
	for n := range 3 {
		pod = get[corev1.Pod](s, "lancemaster", fmt.Sprint("pod/lancemaster-", n))
		master = node.container(pod)
		master.run("lancemaster", append([]string{"config", "check"}, master.args[1:]...)...)
		report, _, _ := strings.Cut(master.value("LANCEMASTER_REPORT_ADVERTISE"), ":")
		checkHosts(t, master.value("LANCEMASTER_TLS_CERT_FILE"), master.value("LANCEMASTER_TLS_KEY_FILE"), pod.Name+"."+pod.Spec.Subdomain, report, apiHost)
	}

	ports := freePorts(t, 3)
	api := "127.0.0.1:" + ports[0]
	raft := "127.0.0.1:" + ports[1]
	report := "127.0.0.1:" + ports[2]
	master.start("lancemaster", append(master.args, "--http-listen", api, "--raft-listen", raft, "--cluster-members", pod.Name+"="+raft,
		"--report-listen", report, "--report-advertise", report, "--http-auth=required")...) // as it is beyond loopback
	master.run("lancemaster", append([]string{"cluster", "init"}, master.args[1:]...)...)
	s = s.with("LANCEMASTER_ADDR=" + api)
	admin := s.with("LANCEMASTER_TLS_CA=admin/ca.crt", "LANCEMASTER_TLS_CERT=admin/admin.crt", "LANCEMASTER_TLS_KEY=admin/admin.key",
		"LANCEMASTER_TLS_SERVER_NAME="+apiHost)
	admin.until("", "lancemaster", "health")
	s.script(example(t, "token create worker") + example(t, "token create prometheus"))

	worker := node.container(get[corev1.Pod](s, "lancemaster", "pod/lanceworker-1"))
	checkHosts(t, worker.value("--tls-cert"), worker.value("--tls-key"), worker.value("--advertise"))
	s.run("lancemaster", "tls", "cert", "--ca=pki", "--role=worker", "--name=worker", "--host=127.0.0.1", "--force", "--out", filepath.Dir(worker.value("--tls-cert")))
	worker.with("LANCEMASTER_HEALTH_PORT=").start("lancemaster", append(worker.args, "--master", api, "--tls-server-name", apiHost, "--advertise=127.0.0.1", "--port=0", "--heartbeat-port=0",
		"--python", os.Getenv("LANCEMASTER_PYTHON"))...)
	admin.until("online", "lancemaster", "worker", "list")

	secret := func(key *corev1.SecretKeySelector) string {
		return strings.TrimSpace(string(get[corev1.Secret](s, "lancemaster", "secret/"+key.Name).Data[key.Key]))
	}
	scrape := get[monitoringv1.ServiceMonitor](s, "lancemaster", "servicemonitor/lancemaster").Spec.Endpoints[0]
	ca := secret(scrape.TLSConfig.CA.Secret)
	if !strings.Contains(fetch(t, api+"/metrics", ca, secret(scrape.Authorization.Credentials)), "\nlancemaster_workers_wanted 1\n") {
		t.Error("an idle leader does not want one worker")
	}
	spec := pod.Spec.Containers[0]
	for _, probe := range []*corev1.Probe{spec.StartupProbe, spec.LivenessProbe, spec.ReadinessProbe} {
		fetch(t, api+probe.HTTPGet.Path, ca, "")
	}
}

func TestTheDocumentedCronJobBuildsAnIndex(t *testing.T) {
	s := readerShell(t)
	s.script(example(t, "run.enabled"))
	s.until("first-", "kubectl", "-n=maintenance", "get", "pods")
	job := connect(s).container(get[corev1.PodList](s, "maintenance", "pods").Items[0])
	tables := t.TempDir()
	job.args[slices.Index(job.args, "s3://lake/db")] = tables
	python := os.Getenv("LANCEMASTER_PYTHON")
	job.run(python, "-c", `import lance, pyarrow as pa, random, sys
random.seed(1)
values = pa.array([random.random() for _ in range(8 * 5000)], pa.float32())
lance.write_dataset(pa.table({"vector": pa.FixedSizeListArray.from_arrays(values, 8)}), sys.argv[1])`, tables+"/t.lance")
	out := job.run("lancemaster", append(job.args, "--python", python)...)
	if _, err := os.Stat(tables + "/t.lance/_indices"); err != nil {
		t.Errorf("%v, after: %s", err, out)
	}
}

func TestTheProgramReadsAMergedConfiguration(t *testing.T) {
	text := render[corev1.ConfigMap](t, chartDir, "master/configmap", everything).Data["lancemaster.yaml"]
	shown := newShell(t).run("lancemaster", "config", "show", "--config", write(t, t.TempDir()+"/lancemaster.yaml", text),
		"--node-id=lancemaster-4", "--report-advertise=127.0.0.1:9020", "--tls-cert-file=/tls.crt", "--tls-key-file=/tls.key")
	for _, want := range []string{"id: 1234567890", "level: debug", "format: json", "lancemaster-4=lancemaster-4.lancemaster:9010"} {
		if !strings.Contains(shown, want) {
			t.Errorf("no %s in:\n%s", want, shown)
		}
	}
}

func checkHosts(t *testing.T, cert, key string, hosts ...string) {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(cert, key)
	must(t, err)
	for _, host := range hosts {
		must(t, pair.Leaf.VerifyHostname(host))
	}
}

// fetch expects 200 of a master.
func fetch(t *testing.T, address, ca, token string) string {
	t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: apiHost, MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM([]byte(ca))
	client := http.Client{Timeout: hang, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+address, nil)
	must(t, err)
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := client.Do(request)
	must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	must(t, err)
	if response.StatusCode != http.StatusOK {
		t.Errorf("%s: %s: %s", address, response.Status, body)
	}
	return string(body)
}
