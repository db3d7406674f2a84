//go:build programs

package chart

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// container is a pod's container as a local process, with its volumes in a temporary folder.
type container struct {
	shell
	args []string
	// local translates the variables, paths and addresses in a text of the pod.
	local func(string) string
}

// unpack does the kubelet's part: it writes the volumes, and expands the variables. addresses are pairs of an address in the
// pod and the one to use. A claim is a folder that lasts as long as its object.
func (api apiServer) unpack(pod corev1.Pod, addresses ...string) (container, error) {
	root := filepath.Join(api.disk, string(pod.UID[:8]))
	spec := pod.Spec.Containers[0]
	pairs := []string{"/etc/lance", root + "/etc/lance", "/var/lib/", root + "/var/lib/", "/run/lance", root + "/run/lance", "/usr/bin/", ""}
	var variables []string
	c := container{shell: shell{t: api.t, env: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + root, "TMPDIR=" + root, "AWS_EC2_METADATA_DISABLED=true"}}}
	c.local = func(text string) string {
		return strings.NewReplacer(slices.Concat(pairs, addresses)...).Replace(strings.NewReplacer(variables...).Replace(text))
	}
	for _, mount := range spec.VolumeMounts {
		volume := pod.Spec.Volumes[slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })]
		if err := api.mount(pod.Namespace, volume, root+mount.MountPath, c.local); err != nil {
			return c, fmt.Errorf("the volume %s: %w", volume.Name, err)
		}
	}
	for _, from := range spec.EnvFrom {
		var secret corev1.Secret
		if err := api.get(pod.Namespace, "secrets/"+from.SecretRef.Name, &secret); err != nil && !errors.Is(err, errNotFound) {
			return c, err
		}
		for name, value := range secret.Data {
			c.env = append(c.env, name+"="+string(value))
		}
	}
	fields := map[string]string{"metadata.name": pod.Name, "metadata.namespace": pod.Namespace}
	for _, e := range spec.Env {
		value := c.local(e.Value)
		if e.ValueFrom != nil {
			value = fields[e.ValueFrom.FieldRef.FieldPath]
		}
		variables = append(variables, "$("+e.Name+")", value)
		c.env = append(c.env, e.Name+"="+value)
	}
	for _, arg := range spec.Args {
		c.args = append(c.args, c.local(arg))
	}
	return c, nil
}

func (api apiServer) mount(namespace string, volume corev1.Volume, path string, local func(string) string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	switch {
	case volume.ConfigMap != nil:
		var files corev1.ConfigMap
		if err := api.get(namespace, "configmaps/"+volume.ConfigMap.Name, &files); err != nil {
			return err
		}
		return os.WriteFile(path, []byte(local(files.Data[filepath.Base(path)])), 0o600)
	case volume.PersistentVolumeClaim != nil:
		var claim corev1.PersistentVolumeClaim
		if err := api.get(namespace, "persistentvolumeclaims/"+volume.PersistentVolumeClaim.ClaimName, &claim); err != nil {
			return err
		}
		if claim.DeletionTimestamp != nil {
			return errors.New("its claim is being deleted")
		}
		disk := filepath.Join(api.disk, string(claim.UID))
		_ = os.Remove(path) // the link of an earlier attempt
		return errors.Join(os.MkdirAll(disk, 0o700), os.Symlink(disk, path))
	case volume.Secret != nil:
		return api.mountSecret(namespace, volume.Secret.SecretName, nil, path)
	case volume.Projected != nil:
		for _, source := range volume.Projected.Sources {
			if err := api.mountSecret(namespace, source.Secret.Name, source.Secret.Items, path); err != nil {
				return err
			}
		}
	}
	return os.MkdirAll(path, 0o700)
}

func (api apiServer) mountSecret(namespace, name string, items []corev1.KeyToPath, dir string) error {
	var secret corev1.Secret
	if err := api.get(namespace, "secrets/"+name, &secret); err != nil {
		return err
	}
	if items == nil {
		for key := range secret.Data {
			items = append(items, corev1.KeyToPath{Key: key})
		}
	}
	mode := os.FileMode(0o600)
	if os.Geteuid() == 0 {
		mode = 0o440 // as with fsGroup: root's, and readable for the process's group
	}
	for _, item := range items {
		data, found := secret.Data[item.Key]
		if !found {
			return fmt.Errorf("the Secret %s has no %s", name, item.Key)
		}
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, cmp.Or(item.Path, item.Key)), data, mode)); err != nil {
			return err
		}
	}
	return nil
}

// container unpacks a pod as it is, for a test that runs its commands itself.
func (api apiServer) container(pod corev1.Pod) container {
	api.t.Helper()
	c, err := api.unpack(pod)
	must(api.t, err)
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
