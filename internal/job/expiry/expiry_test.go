package expiry

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"
)

func day(n float64) time.Time {
	return time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(n * float64(24*time.Hour)))
}

func TestTheNoticeFollowsTheLife(t *testing.T) {
	for _, c := range []struct {
		days, now    float64
		soon, urgent bool
	}{
		{365, 350, false, false}, {365, 352, true, false}, {365, 364.5, true, true}, {365, 400, true, true},
		{3, 1, false, false}, {3, 2.5, true, false}, {3, 2.9, true, true},
	} {
		l := Life{From: day(0), Until: day(c.days)}
		if l.Soon(day(c.now)) != c.soon || l.Urgent(day(c.now)) != c.urgent {
			t.Errorf("not so: %+v", c)
		}
	}
	if (Life{}).Soon(day(0)) {
		t.Error("a life without an end ends")
	}
}

func TestACertificateLivesAsLongAsItsBestChain(t *testing.T) {
	cert := func(name string, days float64) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: day(0), NotAfter: day(days)}
	}
	old := []*x509.Certificate{cert("leaf", 90), cert("between", 400), cert("old", 30)}
	renewed := []*x509.Certificate{cert("leaf", 90), cert("between", 400), cert("new", 900)}

	if got := OfChains(old).Ends(); got != `expires at 2030-01-31T00:00:00Z, with the CA "old"` {
		t.Errorf("under the old CA it %s", got)
	}
	if got := OfChains(old, renewed).Ends(); got != "expires at 2030-04-01T00:00:00Z" {
		t.Errorf("under both it %s", got)
	}
}
