//go:build programs

package chart

import (
	"os"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestEveryOptionInstallsUnderRestricted(t *testing.T) {
	s := controlPlane(t)
	s.run("helm", "install", "test", chartDir, "-n=jobs", "--create-namespace", everything)
	for name, role := range map[string]string{"lancemaster-4": "reader", "lanceworker-0": "writer"} {
		pod := get[corev1.Pod](s, "jobs", "pod/"+name)
		account := get[corev1.ServiceAccount](s, "jobs", "serviceaccount/"+pod.Spec.ServiceAccountName)
		if account.Annotations["example.com/role"] != role || pod.Labels["azure.workload.identity/use"] != "true" || pod.Spec.NodeSelector["pool"] != "lance" {
			t.Errorf("%s has the account %v, the labels %v and the nodes %v", name, account.Annotations, pod.Labels, pod.Spec.NodeSelector)
		}
	}
	s.run("kubectl", "-n=jobs", "create", "job", "first", "--from=cronjob/lancemaster-run")
	s.until("first-", "kubectl", "-n=jobs", "get", "pods")
	s.run("kubectl", "-n=jobs", "create", "job", "backup", "--from=cronjob/lancemaster-backup")
	s.until("backup-", "kubectl", "-n=jobs", "get", "pods")

	get[corev1.ServiceAccount](s, "jobs", "serviceaccount/default")
	s.refused("violates PodSecurity", "kubectl", "-n=jobs", "run", "unrestricted", "--image=lancemaster:local")

	shrink := []string{"upgrade", "test", chartDir, "-n=jobs", everything, "--set=master.replicas=1,master.certificateSecrets={a}"}
	s.refused("the cluster has 5 members", "helm", shrink...)
	s.run("helm", append(shrink, "--set=master.config.cluster.members.lancemaster-0=lancemaster-0.lancemaster:9010")...)

	s.run("helm", "uninstall", "test", "-n=jobs")
	if get[corev1.PersistentVolumeClaim](s, "jobs", "pvc/lancemaster-run").DeletionTimestamp != nil {
		t.Error("the CronJob's journal is deleted with the release")
	}
	s.refused("without a leader", "helm", "install", "test", chartDir, "-n=jobs", "--set=master.replicas=1") // on the volumes of five
	s.run("helm", "install", "test", chartDir, "-n=single", "--create-namespace", "--set=master.replicas=1")
}

func previousCommit(t *testing.T) string {
	t.Helper()
	commit := os.Getenv("LANCEMASTER_PREVIOUS_COMMIT")
	if commit == "" {
		t.Fatal("LANCEMASTER_PREVIOUS_COMMIT names no commit; run: make kubernetes-test")
	}
	return commit
}

func TestReleasedManifestsUpgradeAndMoveToHelm(t *testing.T) {
	commit := previousCommit(t)
	s := controlPlane(t)
	git := shell{t: t, dir: repository} // with the caller's safe.directory
	namespace := "from-" + commit
	s.run("kubectl", "create", "namespace", namespace)
	files := strings.Fields(git.run("git", "ls-tree", "--name-only", commit, "deploy/kubernetes/"))
	for _, file := range files {
		s.run("kubectl", "-n", namespace, "apply", "-f", write(t, t.TempDir()+"/released.yaml", git.run("git", "show", commit+":"+file)))
	}
	objects := []string{"-n", namespace, "get", "statefulsets,services,configmaps,networkpolicies,pdb,hpa,cronjobs", "-o=name"}
	released := strings.Fields(s.run("kubectl", objects...))
	before := get[appsv1.StatefulSet](s, namespace, "statefulset/lancemaster")

	var applied string
	for _, file := range files {
		applied += s.run("kubectl", "-n", namespace, "apply", "--warnings-as-errors", "-o=name", "-f", repository+"/"+file)
	}
	for _, name := range released {
		if !strings.Contains(applied, name+"\n") {
			t.Errorf("%s of %s is left behind", name, commit)
		}
	}

	s.run("helm", "install", "test", chartDir, "-n", namespace, "--take-ownership", "--server-side=false",
		"--set=worker.autoscaling.enabled=true,master.image=lancemaster:new")
	s.run("helm", "upgrade", "test", chartDir, "-n", namespace, "--reset-then-reuse-values", "--set=worker.image=lanceworker:new,master.config.log.level=debug")
	after := get[appsv1.StatefulSet](s, namespace, "statefulset/lancemaster")
	if after.UID != before.UID || after.Spec.Template.Spec.Containers[0].Image != "lancemaster:new" {
		t.Errorf("the masters of %s were not upgraded in place", commit)
	}
}

func TestReleasedChartsUpgradeWithTheirValues(t *testing.T) {
	s := controlPlane(t)
	git := shell{t: t, dir: repository}
	reportTLS := regexp.MustCompile(`9020\\n  tls: \w+`)
	commit := previousCommit(t)
	dir := t.TempDir()
	git.run("git", "archive", "--output", dir+"/deploy.tar", commit, "deploy")
	s.run("tar", "-C", dir, "-xf", dir+"/deploy.tar")
	for _, replicas := range []string{"1", "3"} {
		namespace := "-n=of-" + replicas + "-from-" + commit
		s.run("helm", "install", "test", dir+"/deploy/helm/lancemaster", namespace, "--create-namespace", "--set=master.replicas="+replicas)
		reports := func() string {
			return reportTLS.FindString(s.run("kubectl", namespace, "get", "configmap/lancemaster", "-o=jsonpath={.data}"))
		}
		before := reports()
		s.run("helm", "upgrade", "test", chartDir, namespace, "--reuse-values") // without the new defaults
		s.run("helm", "upgrade", "test", chartDir, namespace, "--reset-then-reuse-values", "--set=backup.enabled=true,backup.to=s3://backups")
		if after := reports(); after != before || before == "" {
			t.Errorf("the upgrade from %s changes whether backends need a certificate to report: from %q to %q", commit, before, after)
		}
	}
}
