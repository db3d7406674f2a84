//go:build programs

package chart

import (
	"encoding/json"
	"fmt"
	"testing"
)

const kubeconfig = `
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:%s", certificate-authority: ca.crt}}]
users: [{name: test, user: {client-certificate: admin.crt, client-key: admin.key}}]
`

// controlPlane starts Kubernetes without nodes, and returns a shell that calls it. It enforces the level restricted in
// every namespace, so a pod that exists has met it.
func controlPlane(t *testing.T) shell {
	t.Helper()
	dir := t.TempDir()
	ports := freePorts(t, 3)
	config := write(t, dir+"/kubeconfig", fmt.Sprintf(kubeconfig, ports[0]))
	s := newShell(t).with("KUBECONFIG=" + config)
	s.run("lancemaster", "tls", "ca", "--out", dir+"/pki")
	s.run("lancemaster", "tls", "cert", "--ca", dir+"/pki", "--out", dir, "--name=server", "--role=worker", "--host=127.0.0.1")
	s.run("lancemaster", "tls", "cert", "--ca", dir+"/pki", "--out", dir, "--name=admin", "--role=admin")

	etcd := "http://127.0.0.1:" + ports[1]
	peer := "http://127.0.0.1:" + ports[2]
	s.start("etcd", "--data-dir", dir+"/etcd", "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster=default="+peer)
	s.until("", "etcdctl", "--endpoints", etcd, "endpoint", "health")
	s.start("kube-apiserver", "--etcd-servers", etcd, "--secure-port", ports[0], "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=192.0.2.0/24", "--admission-control-config-file=testdata/admission.yaml",
		"--tls-cert-file", dir+"/server.crt", "--tls-private-key-file", dir+"/server.key", "--client-ca-file", dir+"/ca.crt",
		"--service-account-issuer=https://127.0.0.1", "--service-account-key-file", dir+"/server.crt",
		"--service-account-signing-key-file", dir+"/server.key")
	s.until("ok", "kubectl", "get", "--raw=/readyz")
	s.start("kube-controller-manager", "--kubeconfig", config, "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset,job,serviceaccount,pvc-protection,horizontalpodautoscaling", "--horizontal-pod-autoscaler-sync-period=1s")
	s.run("kubectl", "apply", "-f", "testdata/crds.yaml")
	s.until("", "kubectl", "get", "servicemonitors,prometheusrules")
	return s
}

// get waits for an object, which is named as KIND/NAME.
func get[T any](s shell, namespace, name string) (object T) {
	s.t.Helper()
	s.until("", "kubectl", "-n", namespace, "get", name)
	must(s.t, json.Unmarshal([]byte(s.run("kubectl", "-n", namespace, "get", name, "-o=json")), &object))
	return object
}
