package alert

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/expiry"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

type rule struct{ expr, severity string }

func readRules(t *testing.T) map[Condition]rule {
	t.Helper()
	text, err := os.ReadFile("../../../deploy/prometheus/rules/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	rules := map[Condition]rule{}
	for _, m := range regexp.MustCompile(`(?s)- alert: (\w+)\s+expr:(.*?)labels: \{severity: (\w+)\}`).FindAllStringSubmatch(string(text), -1) {
		rules[Condition(m[1])] = rule{m[2], m[3]}
	}
	if all := strings.Count(string(text), "- alert:"); len(rules) != all {
		t.Fatalf("%d of %d alerts were read", len(rules), all)
	}
	return rules
}

func TestTheAlertsHaveTheSeveritiesOfDoctorAndStatus(t *testing.T) {
	rules := readRules(t)
	delete(rules, "LancemasterAbsent") // which is about Prometheus itself

	for name, r := range rules {
		if (r.severity == "critical") != name.Critical() {
			t.Errorf("%s has the severity %s", name, r.severity)
		}
	}
	for _, c := range critical {
		if _, alerts := rules[c]; !alerts && c != CutOff {
			t.Errorf("%s is critical, and has no alert", c)
		}
	}
}

func TestTheAlertsHaveTheLimitsOfDoctorAndStatus(t *testing.T) {
	rules := readRules(t)

	for c, want := range map[Condition]string{
		DiskNearlyFull:               fmt.Sprintln("<", LittleDisk),
		DiskFull:                     fmt.Sprintln("<", NoDisk),
		CertificateExpiring:          fmt.Sprintln("<", expiry.SoonWithin.Hours()/24, "* 86400"),
		CertificateExpired:           fmt.Sprintln("<", expiry.UrgentWithin.Seconds()),
		WorkerTokenExpired:           fmt.Sprintln("<", expiry.UrgentWithin.Seconds()),
		DispatcherStuck:              fmt.Sprintln(">", LongestRound.Seconds()),
		OfTable(reason.TableDamaged): fmt.Sprintf("{reason=%q}", reason.TableDamaged),
	} {
		if !strings.Contains(rules[c].expr, want) {
			t.Errorf("%s lacks %q: %s", c, want, rules[c].expr)
		}
	}
}
