//go:build programs

package chart

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

const (
	namespace = "lancemaster"
	tick      = 300 * time.Millisecond
)

// execWrapper stands before kubectl in PATH, and runs "kubectl -n NS exec [-i] POD -- COMMAND" in that pod's environment.
const execWrapper = `#!/usr/bin/env bash
[[ ${3:-} == exec ]] || exec %q "$@"
shift 3
[[ $1 != -i ]] || shift
mapfile -t variables <%q/"$1".env
exec env -i "${variables[@]}" "${@:3}"
`

// kubelet runs the pods of a namespace as local processes, with their probes and hooks, and reports their status. The real
// controllers decide which pods there are. There is no DNS, so each port of a pod is another one of 127.0.0.1.
type kubelet struct {
	api     apiServer
	ports   map[string]string // by POD:PORT
	running sync.WaitGroup
	broken  sync.Map // the names of pods whose process is killed, and stays down
	deleted sync.Map // the UIDs of pods that are to stop
}

// startKubelet also returns the shell in which kubectl exec works.
func startKubelet(s shell) (*kubelet, shell) {
	k := &kubelet{api: connect(s), ports: map[string]string{}}
	var needed []string
	for n := range 3 {
		for _, port := range []string{"lancemaster-%d:9010", "lancemaster-%d:9020", "lancemaster-%d:8030", "lanceworker-%d:9040", "lanceworker-%d:9050", "lanceworker-%d:9060"} {
			needed = append(needed, fmt.Sprintf(port, n))
		}
	}
	for i, port := range freePorts(s.t, len(needed)) {
		k.ports[needed[i]] = port
	}
	kubectl, err := exec.LookPath("kubectl")
	must(s.t, err)
	wrapper := write(s.t, s.t.TempDir()+"/kubectl", fmt.Sprintf(execWrapper, kubectl, k.api.disk))
	must(s.t, os.Chmod(wrapper, 0o700))
	k.running.Go(func() { k.watch(s.t.Context()) })
	s.t.Cleanup(func() {
		k.running.Wait()
		if logs, _ := filepath.Glob(k.api.disk + "/*.log"); s.t.Failed() {
			for _, path := range logs {
				log := read(s.t, path)
				s.t.Logf("%s:\n%s", filepath.Base(path), log[max(len(log)-2000, 0):])
			}
		}
	})
	return k, s.with("PATH=" + filepath.Dir(wrapper) + ":" + os.Getenv("PATH"))
}

func (k *kubelet) address(pod, port string) string { return "127.0.0.1:" + k.ports[pod+":"+port] }

// masters are pairs of a master's address in the cluster, and its local one.
func (k *kubelet) masters() (pairs []string) {
	for name := range k.ports {
		pod, port, _ := strings.Cut(name, ":")
		for _, domain := range []string{".lancemaster:", ".lancemaster." + namespace + ".svc:"} {
			pairs = append(pairs, pod+domain+port, k.address(pod, port))
		}
	}
	return pairs
}

// log is the file with the output of the newest pod of a name.
func (k *kubelet) log(pod string) string { return k.api.disk + "/" + pod + ".log" }

func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(tick):
		return true
	}
}

func (k *kubelet) watch(ctx context.Context) {
	started := map[types.UID]bool{}
	for pause(ctx) {
		var pods corev1.PodList
		if k.api.get(namespace, "pods", &pods) != nil {
			continue
		}
		listed := map[types.UID]bool{}
		for _, pod := range pods.Items {
			listed[pod.UID] = pod.DeletionTimestamp == nil
			if !started[pod.UID] {
				started[pod.UID] = true
				k.running.Go(func() {
					if err := k.run(ctx, pod); err != nil && ctx.Err() == nil {
						k.api.t.Errorf("%s: %v", pod.Name, err)
					}
				})
			}
		}
		for uid := range started {
			if !listed[uid] {
				k.deleted.Store(uid, true)
			}
		}
	}
}

func has(set *sync.Map, key any) bool {
	_, found := set.Load(key)
	return found
}

// run takes a pod from its scheduling to its end.
func (k *kubelet) run(ctx context.Context, pod corev1.Pod) error {
	c, err := k.unpack(pod)
	for ; err != nil; c, err = k.unpack(pod) { // a Secret or a claim may come later
		if writeErr := os.WriteFile(k.log(pod.Name), []byte(err.Error()), 0o600); writeErr != nil || has(&k.deleted, pod.UID) || !pause(ctx) {
			return writeErr
		}
	}
	// A pod without a node is deleted at once, without a grace period.
	binding := fmt.Sprintf(`{"metadata": {"name": %q, "uid": %q}, "target": {"name": "local"}}`, pod.Name, pod.UID)
	if _, err := k.api.call(http.MethodPost, namespace, "pods/"+pod.Name+"/binding", binding); err != nil {
		return os.WriteFile(k.log(pod.Name), []byte(err.Error()), 0o600) // it is gone already
	}
	log, err := os.Create(k.log(pod.Name))
	if err != nil {
		return err
	}
	defer log.Close()
	for ended := false; !has(&k.deleted, pod.UID) && pause(ctx); {
		if !ended && !has(&k.broken, pod.Name) {
			if ended, err = k.runContainer(ctx, pod, c, log); err != nil {
				return err
			}
		}
	}
	_, _ = k.api.call(http.MethodDelete, namespace, "pods/"+pod.Name, fmt.Sprintf(`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, pod.UID)) // it may be gone
	return nil
}

// unpack adds what the image has, and moves the pod's listeners to loopback.
func (k *kubelet) unpack(pod corev1.Pod) (container, error) {
	addresses := append(k.masters(), pod.Name+".lanceworker."+namespace+".svc", "127.0.0.1")
	for _, port := range []string{"9010", "9020", "8030"} {
		addresses = append(addresses, "0.0.0.0:"+port, k.address(pod.Name, port))
	}
	c, err := k.api.unpack(pod, addresses...)
	if err != nil {
		return c, err
	}
	switch c.args[0] {
	case "serve":
		c.shell = c.with(c.local("LANCEMASTER_CONFIG=/etc/lancemaster/lancemaster.yaml"), "LANCEMASTER_HTTP_AUTH=required") // as it is beyond loopback
	case "worker":
		const health = "LANCEMASTER_HEALTH_PORT"
		c.shell = c.with(health + "=" + k.ports[pod.Name+":"+c.value(health)])
		c.args = append(c.args, "--port", k.ports[pod.Name+":9060"], "--heartbeat-port", k.ports[pod.Name+":9050"],
			"--python", os.Getenv("LANCEMASTER_PYTHON"))
	}
	return c, os.WriteFile(k.api.disk+"/"+pod.Name+".env", []byte(strings.Join(c.env, "\n")), 0o600)
}

// runContainer returns when the process has ended, and says whether that is the end of the pod.
func (k *kubelet) runContainer(ctx context.Context, pod corev1.Pod, c container, log *os.File) (ended bool, err error) {
	spec := pod.Spec.Containers[0]
	ctx, kill := context.WithCancel(ctx)
	defer kill()
	cmd := c.command(ctx, "lancemaster", c.args)
	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return false, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	k.report(pod, corev1.PodRunning, false)
	wasReady := false
	stopping := false
	for len(exited) == 0 && !has(&k.broken, pod.Name) && pause(ctx) {
		if has(&k.deleted, pod.UID) && !stopping {
			stopping = true
			k.running.Go(func() { k.stop(ctx, spec, c, cmd.Process) })
		}
		for _, probe := range []*corev1.Probe{spec.StartupProbe, spec.LivenessProbe} {
			if status := k.probe(ctx, pod, probe); status != 0 && status != http.StatusOK {
				k.api.t.Errorf("%s answers %s with %d, and would be killed", pod.Name, probe.HTTPGet.Path, status)
			}
		}
		if ready := k.probe(ctx, pod, spec.ReadinessProbe) == http.StatusOK; ready != wasReady {
			wasReady = ready
			k.report(pod, corev1.PodRunning, ready)
		}
	}
	killed := len(exited) == 0
	kill()
	failure := <-exited
	switch {
	case killed:
		k.report(pod, corev1.PodRunning, false)
		return false, nil
	case failure == nil && (stopping || pod.Spec.RestartPolicy == corev1.RestartPolicyNever):
		k.report(pod, corev1.PodSucceeded, false)
		return true, nil
	}
	return true, fmt.Errorf("its process has ended by itself: %v", failure) //nolint:errorlint // it may be nil
}

// stop runs the preStop hook, and then sends SIGTERM.
func (k *kubelet) stop(ctx context.Context, spec corev1.Container, c container, process *os.Process) {
	if spec.Lifecycle != nil {
		var hook []string
		for _, word := range spec.Lifecycle.PreStop.Exec.Command {
			hook = append(hook, c.local(word))
		}
		if out, err := c.command(ctx, hook[0], hook[1:]).CombinedOutput(); err != nil && ctx.Err() == nil {
			k.api.t.Errorf("%q: %v: %s", hook, err, out)
		}
	}
	_ = process.Signal(syscall.SIGTERM) // it may have been killed
}

// probe returns the status of the answer, or 0 without one. What has no probe passes it.
func (k *kubelet) probe(ctx context.Context, pod corev1.Pod, probe *corev1.Probe) int {
	if probe == nil {
		return http.StatusOK
	}
	get := probe.HTTPGet
	ports := pod.Spec.Containers[0].Ports
	port := ports[slices.IndexFunc(ports, func(p corev1.ContainerPort) bool { return p.Name == get.Port.StrVal })].ContainerPort
	url := strings.ToLower(string(get.Scheme)) + "://" + k.address(pod.Name, strconv.Itoa(int(port))) + get.Path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0
	}
	unverified := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // as in the kubelet
	response, err := (&http.Client{Timeout: hang, Transport: &http.Transport{TLSClientConfig: unverified, DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func (k *kubelet) report(pod corev1.Pod, phase corev1.PodPhase, ready bool) {
	condition := corev1.ConditionFalse
	if ready {
		condition = corev1.ConditionTrue
	}
	status := fmt.Sprintf(`{"status": {"phase": %q, "conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`,
		phase, condition, time.Now().UTC().Format(time.RFC3339))
	if _, err := k.api.call(http.MethodPatch, namespace, "pods/"+pod.Name+"/status", status); err != nil && k.api.t.Context().Err() == nil {
		k.api.t.Error(err)
	}
}
