package backendapi_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/backendapi"
)

// TestSecretsNotPrinted: no way of printing shows a secret.
func TestSecretsNotPrinted(t *testing.T) {
	i := &backendapi.Invocation{InvocationID: "inv-7", Secret: "hunter2", StorageOptions: map[string]string{"k": "hunter2"}}
	h := backendapi.HeartbeatRequest{Backend: 3, Token: "hunter2"}
	for _, v := range []any{i, *i, []*backendapi.Invocation{i}, []any{i}, struct{ I *backendapi.Invocation }{i}, h, &h, []backendapi.HeartbeatRequest{h}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%d", "%x"} {
			if text := fmt.Sprintf(verb, v); strings.Contains(text, "hunter2") || strings.Contains(text, "68756e746572") {
				t.Errorf("%s of %T: %s", verb, v, text)
			}
		}
		var out bytes.Buffer
		slog.New(slog.NewTextHandler(&out, nil)).Info("m", "v", v)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("m", "v", v)
		if strings.Contains(out.String(), "hunter2") {
			t.Errorf("slog of %T: %s", v, out.String())
		}
	}
	if got := i.String(); got != "invocation(inv-7)" {
		t.Error(got)
	}
}
