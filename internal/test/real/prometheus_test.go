//go:build real

package real

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// The shipped rules bridge a failover with a window of two minutes, and wait longer than that before they fire.
const (
	alertWindow = 20 * time.Second
	alertDelay  = 25 * time.Second
)

// prometheus is a real one that scrapes the masters, and evaluates the shipped rules with shorter delays.
type prometheus struct {
	t       *testing.T
	address string
}

type alert struct {
	Labels, Annotations map[string]string
	State               string
	ActiveAt            time.Time
}

func launchPrometheus(t *testing.T, program string, masters []string) *prometheus {
	t.Helper()
	folder := t.TempDir()
	files := map[string]string{"prometheus.yml": fmt.Sprintf(`
global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [recording.yml, alerts.yml]
scrape_configs:
  - job_name: lancemaster
    static_configs: [{targets: ["%s"], labels: {cluster: test}}]
`, strings.Join(masters, `", "`))}
	for _, name := range []string{"recording.yml", "alerts.yml"} {
		shipped, err := os.ReadFile("../../../deploy/prometheus/rules/" + name)
		if err != nil {
			t.Fatal(err)
		}
		text := regexp.MustCompile(` for: \w+`).ReplaceAllString(string(shipped), " for: "+alertDelay.String())
		files[name] = strings.ReplaceAll(text, "[2m]", "["+alertWindow.String()+"]")
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := &prometheus{t: t, address: programs.FreeAddresses(t, 1)[0]}
	programs.Launch(t, "prometheus", nil, program, "--config.file", filepath.Join(folder, "prometheus.yml"),
		"--storage.tsdb.path", filepath.Join(folder, "data"), "--web.listen-address", p.address).ExpectLine("Server is ready")
	return p
}

func (p *prometheus) get(path string, data any) {
	p.t.Helper()
	request, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, "http://"+p.address+"/api/v1/"+path, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	answer, err := (&http.Client{Timeout: patience}).Do(request)
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	if err := json.NewDecoder(answer.Body).Decode(&struct{ Data any }{data}); err != nil || answer.StatusCode != http.StatusOK {
		p.t.Fatalf("%s: %s, %v", path, answer.Status, err)
	}
}

// series returns the labels of a query's result.
func (p *prometheus) series(query string) []struct{ Metric map[string]string } {
	p.t.Helper()
	var data struct {
		Result []struct{ Metric map[string]string }
	}
	p.get("query?query="+url.QueryEscape(query), &data)
	return data.Result
}

// await waits until a query has a result.
func (p *prometheus) await(query string) {
	p.t.Helper()
	programs.Eventually(p.t, patience, func() string {
		if len(p.series(query)) == 0 {
			return "no result of " + query
		}
		return ""
	})
}

// outlast waits until the rules were evaluated a while from now.
func (p *prometheus) outlast(d time.Duration) {
	p.t.Helper()
	p.await(fmt.Sprintf("timestamp(lancemaster:raft_apply_lag_entries) > %d", time.Now().Add(d).Unix()+4))
}

func (p *prometheus) alerts() []alert {
	p.t.Helper()
	var data struct{ Alerts []alert }
	p.get("alerts", &data)
	return data.Alerts
}

// fires waits for an alert whose summary has a text.
func (p *prometheus) fires(name, text string) (found alert) {
	p.t.Helper()
	programs.Eventually(p.t, patience, func() string {
		all := p.alerts()
		for _, found = range all {
			if found.Labels["alertname"] == name && found.State == "firing" && strings.Contains(found.Annotations["summary"], text) {
				return ""
			}
		}
		return fmt.Sprintf("%s does not fire with %q; there are %v", name, text, all)
	})
	return found
}

func (a alert) sameAs(o alert) bool { return a.Annotations["summary"] == o.Annotations["summary"] }

// stillFire checks that alerts have fired without a break, also once no earlier leader's sample can hold them.
func (p *prometheus) stillFire(alerts ...alert) {
	p.t.Helper()
	p.outlast(alertWindow)
	all := p.alerts()
	for _, a := range alerts {
		if i := slices.IndexFunc(all, a.sameAs); i < 0 || !all[i].ActiveAt.Equal(a.ActiveAt) {
			p.t.Fatalf("%v has cleared; there are %v", a, all)
		}
	}
}

func (p *prometheus) resolve(alerts ...alert) {
	p.t.Helper()
	for _, a := range alerts {
		programs.Eventually(p.t, 2*patience, func() string {
			if slices.ContainsFunc(p.alerts(), a.sameAs) {
				return fmt.Sprintf("%v has not resolved", a)
			}
			return ""
		})
	}
}
