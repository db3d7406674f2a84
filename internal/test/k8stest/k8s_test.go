// Package k8stest holds the Kubernetes manifests and the compose file to their own types. It is a module of its own, since
// those need many others.
package k8stest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

const manifests = "../../../deploy/kubernetes"

// objects decodes every document of every file strictly: a field that the API does not know fails.
func objects(t *testing.T) map[string]any {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(manifests, "*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no manifests in %s: %v", manifests, err)
	}
	out := map[string]any{}
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		docs := utilyaml.NewDocumentDecoder(io.NopCloser(bytes.NewReader(raw)))
		for n := 1; ; n++ {
			buffer := make([]byte, 1<<20)
			size, err := docs.Read(buffer)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			if name, object := decode(t, file, buffer[:size]); object != nil {
				if _, twice := out[name]; twice {
					t.Errorf("%s: a second %s", file, name)
				}
				out[name] = object
			}
		}
	}
	return out
}

// the is the masters' object of a kind.
func the[T any](t *testing.T, all map[string]any, kind string) T {
	t.Helper()
	return named[T](t, all, kind+" lancemaster")
}

func named[T any](t *testing.T, all map[string]any, name string) T {
	t.Helper()
	object, ok := all[name].(T)
	if !ok {
		t.Fatalf("the %s in %s is %T", name, manifests, all[name])
	}
	return object
}

func decode(t *testing.T, file string, doc []byte) (string, any) {
	t.Helper()
	var head struct {
		APIVersion, Kind string
		Metadata         struct{ Name string }
	}
	if err := yaml.Unmarshal(doc, &head); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	if head.Kind == "" { // comments only
		return "", nil
	}
	object := map[string]any{
		"v1/ConfigMap": &corev1.ConfigMap{}, "v1/Service": &corev1.Service{}, "v1/ServiceAccount": &corev1.ServiceAccount{},
		"batch/v1/CronJob": &batchv1.CronJob{}, "v1/PersistentVolumeClaim": &corev1.PersistentVolumeClaim{},
		"apps/v1/StatefulSet": &appsv1.StatefulSet{}, "policy/v1/PodDisruptionBudget": &policyv1.PodDisruptionBudget{},
		"networking.k8s.io/v1/NetworkPolicy": &networkingv1.NetworkPolicy{}, "autoscaling/v2/HorizontalPodAutoscaler": &autoscalingv2.HorizontalPodAutoscaler{},
	}[head.APIVersion+"/"+head.Kind]
	if object == nil {
		t.Fatalf("%s: no type for %s %s here", file, head.APIVersion, head.Kind)
	}
	if err := yaml.UnmarshalStrict(doc, object); err != nil {
		t.Fatalf("%s: %s: %v", file, head.Kind, err)
	}
	return head.Kind + " " + head.Metadata.Name, object
}

func TestManifests(t *testing.T) {
	all := objects(t)
	set, service := the[*appsv1.StatefulSet](t, all, "StatefulSet"), the[*corev1.Service](t, all, "Service")
	policy, budget := the[*networkingv1.NetworkPolicy](t, all, "NetworkPolicy"), the[*policyv1.PodDisruptionBudget](t, all, "PodDisruptionBudget")
	if service.Spec.ClusterIP != corev1.ClusterIPNone || !service.Spec.PublishNotReadyAddresses || set.Spec.ServiceName != service.Name {
		t.Error("the members' names need a headless service that publishes pods before they are ready")
	}
	labels := set.Spec.Template.Labels
	for what, selector := range map[string]map[string]string{
		"set": set.Spec.Selector.MatchLabels, "service": service.Spec.Selector,
		"budget": budget.Spec.Selector.MatchLabels, "policy": policy.Spec.PodSelector.MatchLabels,
	} {
		for k, v := range selector {
			if labels[k] != v {
				t.Errorf("the %s selects %s=%s, which the pods do not have", what, k, v)
			}
		}
	}
	if budget.Spec.MaxUnavailable.IntValue() != 1 {
		t.Error("more than one member may be away at once")
	}
	pod := set.Spec.Template.Spec
	if s := pod.SecurityContext; s == nil || s.RunAsNonRoot == nil || !*s.RunAsNonRoot || *s.RunAsUser != 65532 {
		t.Error("the pod may run as root")
	}
	checkContainer(t, pod.Containers[0])
	checkPorts(t, pod.Containers[0], service, policy)
}

func checkContainer(t *testing.T, c corev1.Container) {
	t.Helper()
	s := c.SecurityContext
	if s.AllowPrivilegeEscalation == nil || *s.AllowPrivilegeEscalation || !*s.ReadOnlyRootFilesystem || len(s.Capabilities.Drop) == 0 {
		t.Error("the container may do more than it needs")
	}
	for name, probe := range map[string]struct {
		got  *corev1.Probe
		want string
	}{"liveness": {c.LivenessProbe, "/livez"}, "startup": {c.StartupProbe, "/livez"}, "readiness": {c.ReadinessProbe, "/readyz?standbyok"}} {
		if probe.got == nil || probe.got.HTTPGet.Path != probe.want {
			t.Errorf("the %s probe does not ask %s", name, probe.want)
		}
	}
}

// checkPorts: each port that a service or policy names is one of the container's.
func checkPorts(t *testing.T, c corev1.Container, service *corev1.Service, policy *networkingv1.NetworkPolicy) {
	t.Helper()
	known := func(p intstr.IntOrString) bool {
		return slices.ContainsFunc(c.Ports, func(have corev1.ContainerPort) bool { return have.Name == p.StrVal })
	}
	for _, p := range service.Spec.Ports {
		if !known(p.TargetPort) {
			t.Errorf("the service's port %s leads nowhere", p.Name)
		}
	}
	for _, rule := range policy.Spec.Ingress {
		for _, p := range rule.Ports {
			if !known(*p.Port) {
				t.Errorf("the policy opens port %v, which the container does not have", p.Port)
			}
		}
	}
}

// The workers' objects belong together, and masters reach the names that the workers give.
func TestWorkers(t *testing.T) {
	all := objects(t)
	set, service := named[*appsv1.StatefulSet](t, all, "StatefulSet lanceworker"), named[*corev1.Service](t, all, "Service lanceworker")
	scaler := named[*autoscalingv2.HorizontalPodAutoscaler](t, all, "HorizontalPodAutoscaler lanceworker")
	pod := set.Spec.Template.Spec
	args := strings.Join(pod.Containers[0].Args, " ")
	if set.Spec.ServiceName != service.Name || scaler.Spec.ScaleTargetRef.Name != set.Name || !strings.Contains(args, "--advertise=$(POD)."+service.Name+".$(NAMESPACE).svc") {
		t.Errorf("the names differ: %s", args)
	}
	checkPorts(t, pod.Containers[0], service, named[*networkingv1.NetworkPolicy](t, all, "NetworkPolicy lanceworker"))
	_, grace, _ := strings.Cut(args, "--grace=")
	grace, _, _ = strings.Cut(grace, " ")
	if bound, err := time.ParseDuration(grace); err != nil || int64(bound.Seconds()) >= *pod.TerminationGracePeriodSeconds {
		t.Errorf("a job has %s to finish, and the pod %d s", grace, *pod.TerminationGracePeriodSeconds)
	}
	if pod.Containers[0].Resources.Limits.Memory().IsZero() {
		t.Error("one job may take all memory of a node")
	}
	run := named[*batchv1.CronJob](t, all, "CronJob lancemaster-run").Spec.JobTemplate.Spec.Template.Spec
	for _, c := range []corev1.Container{pod.Containers[0], run.Containers[0]} {
		if c.Resources.Requests.StorageEphemeral().IsZero() {
			t.Errorf("%s may be put on a node without room for temporary files", c.Name)
		}
	}
	budget := named[*policyv1.PodDisruptionBudget](t, all, "PodDisruptionBudget lanceworker").Spec
	if budget.MaxUnavailable.IntValue() != 1 || !maps.Equal(budget.Selector.MatchLabels, set.Spec.Selector.MatchLabels) {
		t.Error("a drain may take several workers at once")
	}
}

// The configuration in the manifests is checked by the product itself; here it is only put where a
// test of the product's finds it, with the environment that a pod gives it.
func TestTheConfigurationIsAFileOfItsOwn(t *testing.T) {
	all := objects(t)
	text := the[*corev1.ConfigMap](t, all, "ConfigMap").Data["lancemaster.yaml"]
	if text == "" {
		t.Fatal("no configuration")
	}
	replicas := int(*the[*appsv1.StatefulSet](t, all, "StatefulSet").Spec.Replicas)
	for n := range replicas {
		if id := fmt.Sprintf("lancemaster-%d", n); !strings.Contains(text, id+": "+id+".lancemaster:9010") {
			t.Errorf("%s is not among the members", id)
		}
	}
}

// The autoscaler gets its metric by the adapter's rule, and no apply undoes its work.
func TestAutoscaling(t *testing.T) {
	all := objects(t)
	if n := named[*appsv1.StatefulSet](t, all, "StatefulSet lanceworker").Spec.Replicas; n != nil {
		t.Errorf("each apply resets the workers to %d", *n)
	}
	text, err := os.ReadFile("../../../deploy/helm/prometheus-adapter.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var adapter struct {
		Rules struct {
			External []struct {
				SeriesQuery, MetricsQuery string
				Name                      struct{ As string }
				Resources                 struct{ Namespaced *bool }
			}
		}
	}
	if err := yaml.UnmarshalStrict(text, &adapter); err != nil || len(adapter.Rules.External) != 1 {
		t.Fatalf("the adapter's rules are %+v: %v", adapter, err)
	}
	rule := adapter.Rules.External[0]
	if rule.Resources.Namespaced == nil || *rule.Resources.Namespaced {
		t.Error("the adapter would look for a namespace label, which the series do not have")
	}
	scaler := named[*autoscalingv2.HorizontalPodAutoscaler](t, all, "HorizontalPodAutoscaler lanceworker")
	if asked := scaler.Spec.Metrics[0].External.Metric.Name; asked != rule.Name.As {
		t.Errorf("the autoscaler asks for %s, and the adapter offers %s", asked, rule.Name.As)
	}
}

// Masters and workers get the same credentials for the store, and start without them.
func TestStoreCredentials(t *testing.T) {
	all := objects(t)
	for _, name := range []string{"StatefulSet lancemaster", "StatefulSet lanceworker"} {
		if !slices.ContainsFunc(named[*appsv1.StatefulSet](t, all, name).Spec.Template.Spec.Containers[0].EnvFrom, func(from corev1.EnvFromSource) bool {
			s := from.SecretRef
			return s != nil && s.Name == "lancemaster-store" && s.Optional != nil && *s.Optional
		}) {
			t.Errorf("the %s does not read the optional Secret lancemaster-store", name)
		}
	}
}

func TestTheCronJobKeepsItsJournalAndEndsByItself(t *testing.T) {
	all := objects(t)
	cron := named[*batchv1.CronJob](t, all, "CronJob lancemaster-run")
	spec := cron.Spec.JobTemplate.Spec
	pod, flags := spec.Template.Spec, map[string]string{}
	for _, arg := range pod.Containers[0].Args {
		name, value, _ := strings.Cut(arg, "=")
		flags[name] = value
	}
	limit, err := time.ParseDuration(flags["--timeout"])
	if err != nil || time.Duration(*spec.ActiveDeadlineSeconds)*time.Second <= limit || cron.Spec.ConcurrencyPolicy != batchv1.ForbidConcurrent {
		t.Errorf("the time limit is %s (%v), and the job's %d s", limit, err, *spec.ActiveDeadlineSeconds)
	}
	mount, volume := pod.Containers[0].VolumeMounts[0], pod.Volumes[0]
	named[*corev1.PersistentVolumeClaim](t, all, "PersistentVolumeClaim "+volume.PersistentVolumeClaim.ClaimName)
	if mount.Name != volume.Name || !strings.HasPrefix(flags["--data"], mount.MountPath+"/") {
		t.Errorf("the journal in %s is not on the volume at %s", flags["--data"], mount.MountPath)
	}
}
