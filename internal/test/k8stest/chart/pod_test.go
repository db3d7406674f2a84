//go:build programs

package chart

import (
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// container is a pod's container as a local process, with its volumes in a temporary folder.
type container struct {
	shell
	args []string
}

// unpack does the kubelet's part: it writes the volumes, and expands the variables.
func unpack(s shell, pod corev1.Pod) container {
	s.t.Helper()
	root := s.t.TempDir()
	spec := pod.Spec.Containers[0]
	pairs := []string{"/etc/lance", root + "/etc/lance", "/var/lib/", root + "/var/lib/"}
	expand := func(text string) string { return strings.NewReplacer(pairs...).Replace(text) }
	for _, mount := range spec.VolumeMounts {
		volume := pod.Spec.Volumes[slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })]
		switch {
		case volume.ConfigMap != nil:
			files := get[corev1.ConfigMap](s, pod.Namespace, "configmap/"+volume.ConfigMap.Name).Data
			write(s.t, root+mount.MountPath, expand(files[mount.SubPath]))
		case volume.Secret != nil:
			for name, data := range get[corev1.Secret](s, pod.Namespace, "secret/"+volume.Secret.SecretName).Data {
				write(s.t, filepath.Join(root, mount.MountPath, name), string(data))
			}
		}
	}
	c := container{shell: newShell(s.t)}
	fields := map[string]string{"metadata.name": pod.Name, "metadata.namespace": pod.Namespace}
	for _, e := range spec.Env {
		value := expand(e.Value)
		if e.ValueFrom != nil {
			value = fields[e.ValueFrom.FieldRef.FieldPath]
		}
		pairs = append(pairs, "$("+e.Name+")", value)
		c.env = append(c.env, e.Name+"="+value)
	}
	for _, arg := range spec.Args {
		c.args = append(c.args, expand(arg))
	}
	return c
}

// value returns that of a flag or a variable.
func (c container) value(name string) string {
	c.t.Helper()
	for _, entry := range slices.Concat(c.args, c.env) {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	c.t.Fatalf("the container has no %s", name)
	return ""
}
