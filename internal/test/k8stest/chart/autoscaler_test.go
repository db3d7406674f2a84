//go:build programs

package chart

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

const adapterObjects = `
apiVersion: v1
kind: Service
metadata: {name: adapter, namespace: default}
spec: {type: ExternalName, externalName: 127.0.0.1}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.external.metrics.k8s.io}
spec:
  group: external.metrics.k8s.io
  version: v1beta1
  groupPriorityMinimum: 100
  versionPriority: 100
  insecureSkipTLSVerify: true
  service: {name: adapter, namespace: default, port: %s}
`

// adapter stands in for prometheus-adapter, with the gauge of the cluster "jobs".
func adapter(wanted *atomic.Int32) http.HandlerFunc {
	const group = "external.metrics.k8s.io/v1beta1"
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Path == "/apis/"+group:
			fmt.Fprintf(w, `{"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": %q, "resources": [
				{"name": "lancemaster_workers_wanted", "namespaced": true, "kind": "ExternalMetricValueList", "verbs": ["get"]}]}`, group)
		case strings.HasSuffix(r.URL.Path, "/lancemaster_workers_wanted") && r.URL.Query().Get("labelSelector") == "cluster=jobs":
			fmt.Fprintf(w, `{"kind": "ExternalMetricValueList", "apiVersion": %q, "items": [{"value": "%d"}]}`, group, wanted.Load())
		default:
			http.NotFound(w, r)
		}
	}
}

func TestTheAutoscalerFollowsTheGauge(t *testing.T) {
	var wanted atomic.Int32
	server := httptest.NewTLSServer(adapter(&wanted))
	t.Cleanup(server.Close)
	s := controlPlane(t)
	install := []string{
		"upgrade", "--install", "test", chartDir, "-n=jobs", "--create-namespace", everything,
		"--set=worker.autoscaling.behavior.scaleUp.stabilizationWindowSeconds=0,worker.autoscaling.behavior.scaleDown.stabilizationWindowSeconds=0",
	}
	s.run("helm", install...)
	port := strings.TrimPrefix(server.URL, "https://127.0.0.1:")
	s.run("kubectl", "apply", "-f", write(t, t.TempDir()+"/adapter.yaml", fmt.Sprintf(adapterObjects, port)))
	for _, n := range []int32{4, 1} {
		wanted.Store(n)
		s.until(fmt.Sprintf("<%d>", n), "kubectl", "-n=jobs", "get", "statefulset/lanceworker", "-o=jsonpath=<{.spec.replicas}>")
		s.run("helm", install...) // fails with a conflict if the chart claims the replicas
	}
}
