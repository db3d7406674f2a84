//go:build programs

package chart

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
)

// apiServer calls the control plane without a process for each call, and from any goroutine.
type apiServer struct {
	t    *testing.T
	url  string
	disk string // for the files of pods and claims
}

var errNotFound = errors.New("not found")

func connect(s shell) apiServer {
	s.t.Helper()
	disk, err := os.MkdirTemp("", "pods") // not t.TempDir: the path of a socket must be short
	must(s.t, err)
	s.t.Cleanup(func() { must(s.t, os.RemoveAll(disk)) })
	port := freePorts(s.t, 1)[0]
	api := apiServer{t: s.t, url: "http://127.0.0.1:" + port, disk: disk}
	s.start("kubectl", "proxy", "--address=127.0.0.1", "--port", port)
	s.until("ok", "kubectl", "--kubeconfig=/dev/null", "--server", api.url, "get", "--raw=/readyz")
	return api
}

func (api apiServer) get(namespace, path string, into any) error {
	answer, err := api.call(http.MethodGet, namespace, path, "")
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, into)
}

// call sends JSON to a resource of the core group.
func (api apiServer) call(method, namespace, path, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(api.t.Context(), method, api.url+"/api/v1/namespaces/"+namespace+"/"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := (&http.Client{Timeout: hang}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	switch {
	case response.StatusCode == http.StatusNotFound:
		return nil, fmt.Errorf("%s: %w", path, errNotFound)
	case response.StatusCode >= http.StatusMultipleChoices:
		return nil, fmt.Errorf("%s %s: %s", method, path, answer)
	}
	return answer, err
}
