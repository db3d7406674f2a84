package app

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/lancemaster/lancemaster/internal/config"
)

// The suite that runs the pods moves their listeners to loopback, where this warning never comes.
func TestTheKubernetesManifestsLeaveNoServiceOpen(t *testing.T) {
	manifests, err := os.ReadFile("../../deploy/kubernetes/lancemaster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "lancemaster.yaml")
	for document := range strings.SplitSeq(string(manifests), "\n---\n") {
		var object struct{ Data map[string]string }
		err := yaml.Unmarshal([]byte(document), &object)
		if text := object.Data["lancemaster.yaml"]; text != "" {
			err = os.WriteFile(path, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.Load(path, nil, map[string]string{
		"node_id": "lancemaster-0", "report.advertise": "lancemaster-0.lancemaster:9020", "tls.cert_file": "/tls.crt", "tls.key_file": "/tls.key",
	})
	if err != nil {
		t.Fatal(err)
	}

	var log strings.Builder
	(&App{cfg: cfg, log: slog.New(slog.NewTextHandler(&log, nil))}).warnOfOpenServices()
	if log.Len() > 0 {
		t.Error(log.String())
	}
}
