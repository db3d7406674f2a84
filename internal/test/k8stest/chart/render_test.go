//go:build programs

package chart

import (
	"encoding/json"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

const everything = "--values=testdata/everything.yaml"

// render decodes one template of a chart strictly.
func render[T any](t *testing.T, chart, template string, flags ...string) (object T) {
	t.Helper()
	args := append([]string{"template", "test", chart, "-n=jobs", "--show-only=templates/" + template + ".yaml"}, flags...)
	must(t, yaml.UnmarshalStrict([]byte(newShell(t).run("helm", args...)), &object))
	return object
}

func TestHelmLintPasses(t *testing.T) {
	s := newShell(t)
	s.run("helm", "lint", "--strict", chartDir)
	s.run("helm", "lint", "--strict", chartDir, everything)
}

func TestWrongValuesAreRefused(t *testing.T) {
	for value, message := range map[string]string{
		"master.replicas=2": "/master/replicas",
		"master.replicas=1": "leaves a cluster of 3 or 5 without a leader",
		"master.config.cluster.members.lancemaster-4=a:1": "leaves the member lancemaster-4 without a pod",
		"master.certificateSecrets={one}":                 "one for each of the 3 masters",
		"backup.enabled=true":                             "backup.to must outlast the pod",
		"backup.enabled=true,backup.to=/tmp/backups":      "backup.to must outlast the pod",
		"worker.replicaCount=2":                           "replicaCount",
		"master.storage.size=10GB":                        "/master/storage/size",
		"master.config.http.tls=off":                      "/master/config/http/tls",
		"networkPolicy.clients[0].namespace=a":            "/networkPolicy/clients/0",
		"worker.autoscaling.minReplicas=11":               "exceeds maxReplicas",
		"master.enabled=false":                            "workers need masters",
		"run.enabled=true":                                "run.args is empty",
	} {
		newShell(t).refused(message, "helm", "template", "test", chartDir, "--set", value)
	}
}

func TestAPackagedChartHasTheShippedRulesAndDashboard(t *testing.T) {
	dir := t.TempDir()
	newShell(t).run("helm", "package", chartDir, "--version=1.0.0", "--destination", dir)
	packaged := dir + "/lancemaster-1.0.0.tgz"

	files, err := filepath.Glob(repository + "/deploy/prometheus/rules/*")
	must(t, err)
	var groups []monitoringv1.RuleGroup
	for _, file := range files {
		var spec monitoringv1.PrometheusRuleSpec
		must(t, yaml.UnmarshalStrict([]byte(read(t, file)), &spec))
		groups = append(groups, spec.Groups...)
	}
	rule := render[monitoringv1.PrometheusRule](t, packaged, "monitoring/prometheusrule", everything)
	if len(groups) == 0 || !reflect.DeepEqual(rule.Spec.Groups, groups) {
		t.Errorf("the PrometheusRule differs from %v", files)
	}

	var got, want any
	dashboard := render[corev1.ConfigMap](t, packaged, "monitoring/dashboard", everything)
	must(t, json.Unmarshal([]byte(dashboard.Data["lancemaster.json"]), &got))
	must(t, json.Unmarshal([]byte(read(t, repository+"/deploy/grafana/lancemaster.json")), &want))
	if !reflect.DeepEqual(got, want) {
		t.Error("the dashboard differs from deploy/grafana/lancemaster.json")
	}
}

func TestTheServiceMonitorScrapesEachMasterOnce(t *testing.T) {
	monitor := render[monitoringv1.ServiceMonitor](t, chartDir, "monitoring/servicemonitor", everything).Spec
	for template, want := range map[string]bool{"master/service-members": true, "master/service-api": false, "worker/service": false} {
		service := render[corev1.Service](t, chartDir, template)
		hasPort := slices.ContainsFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return p.Name == monitor.Endpoints[0].Port })
		if got := hasPort && selects(&monitor.Selector, service.Labels); got != want {
			t.Errorf("%s is scraped: %t", service.Name, got)
		}
	}
	set := labels.Set{}
	for _, r := range monitor.Endpoints[0].RelabelConfigs {
		if r.Replacement != nil {
			set[r.TargetLabel] = *r.Replacement
		}
	}
	if set.String() != "__address__=${1}.lancemaster.jobs.svc:8030,cluster=jobs,job=lancemaster" {
		t.Errorf("targets get %s", set)
	}
}

func TestAChangedConfigurationRestartsTheMasters(t *testing.T) {
	before := render[appsv1.StatefulSet](t, chartDir, "master/statefulset")
	after := render[appsv1.StatefulSet](t, chartDir, "master/statefulset", "--set=master.config.log.level=debug")
	if reflect.DeepEqual(before.Spec.Template, after.Spec.Template) {
		t.Error("the pods stay as they are")
	}
}

func TestMastersAwaitAnInitUnlessTheirConfigurationSaysOtherwise(t *testing.T) {
	for values, want := range map[string]bool{
		"master.config.cluster.id=7": true,
		"master.replicas=1,master.config.cluster.members.lancemaster-0=lancemaster-0.lancemaster:9010": true,
		"master.config.cluster.await_init=false":                                                       false,
	} {
		env := render[appsv1.StatefulSet](t, chartDir, "master/statefulset", "--set", values).Spec.Template.Spec.Containers[0].Env
		if got := slices.Contains(env, corev1.EnvVar{Name: "LANCEMASTER_CLUSTER_AWAIT_INIT", Value: "true"}); got != want {
			t.Errorf("with %s, the variable is set: %t", values, got)
		}
	}
}

func TestNullRemovesADefault(t *testing.T) {
	set := render[appsv1.StatefulSet](t, chartDir, "master/statefulset", "--set=master.affinity=null,podSecurityContext.runAsUser=null")
	if pod := set.Spec.Template.Spec; pod.Affinity != nil || pod.SecurityContext.RunAsUser != nil {
		t.Errorf("the pods have %v and %v", pod.Affinity, pod.SecurityContext)
	}
}

func TestThePolicyAdmitsOnlyChosenPeers(t *testing.T) {
	const shop = `[{"namespaceSelector": {"matchLabels": {"team": "shop"}}}]`
	client := labels.Set{"lancemaster.example.com/clients": "true"}
	for name, c := range map[string]struct {
		clients        string
		namespace, pod labels.Set // no namespace: that of the release
		ports          string
	}{
		"a master":                 {pod: labels.Set{"app.kubernetes.io/name": "lancemaster"}, ports: "raft"},
		"a worker":                 {pod: labels.Set{"app.kubernetes.io/name": "lanceworker"}, ports: "report http"},
		"the backup":               {pod: render[batchv1.CronJob](t, chartDir, "backup/cronjob", everything).Spec.JobTemplate.Spec.Template.Labels, ports: "http"},
		"a labeled pod":            {pod: client, ports: "http"},
		"a labeled namespace":      {namespace: client, ports: "http"},
		"Prometheus":               {namespace: labels.Set{"lancemaster.example.com/monitoring": "true"}, ports: "http"},
		"a backend":                {namespace: labels.Set{"lancemaster.example.com/backends": "true"}, ports: "report"},
		"a chosen namespace":       {clients: shop, namespace: labels.Set{"team": "shop"}, ports: "http"},
		"any pod":                  {},
		"a labeled pod, elsewhere": {namespace: labels.Set{}, pod: client},
		"an empty list":            {clients: "[]", pod: client},
	} {
		var flags, ports []string
		if c.clients != "" {
			flags = []string{"--set-json=networkPolicy.clients=" + c.clients}
		}
		admits := func(p networkingv1.NetworkPolicyPeer) bool {
			return (p.NamespaceSelector != nil || c.namespace == nil) && selects(p.NamespaceSelector, c.namespace) && selects(p.PodSelector, c.pod)
		}
		for _, rule := range render[networkingv1.NetworkPolicy](t, chartDir, "master/networkpolicy", flags...).Spec.Ingress {
			if len(rule.From) == 0 || slices.ContainsFunc(rule.From, admits) {
				for _, p := range rule.Ports {
					ports = append(ports, p.Port.String())
				}
			}
		}
		if got := strings.Join(ports, " "); got != c.ports {
			t.Errorf("%s reaches %q, not %q", name, got, c.ports)
		}
	}
}

func selects(selector *metav1.LabelSelector, set labels.Set) bool {
	return selector == nil || labels.SelectorFromSet(selector.MatchLabels).Matches(set)
}
