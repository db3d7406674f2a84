// Package expiry says when a certificate or a token is near its end. That depends on the length of its life, so that a
// short-lived one is not reported from its first day.
package expiry

import (
	"crypto/x509"
	"fmt"
	"time"
)

// The longest notice that is given, which the alerts share.
const (
	SoonWithin   = 14 * 24 * time.Hour
	UrgentWithin = 24 * time.Hour
)

// Life is the time in which a credential is valid. The zero value never ends.
type Life struct {
	From, Until time.Time
	// CA names the authority that ends a certificate's life, if that does not outlive it.
	CA string
}

// Soon reports whether less than two weeks are left, and less than a third of the life.
func (l Life) Soon(now time.Time) bool { return l.endsWithin(now, SoonWithin, 3) }

// Urgent reports whether less than a day is left, and less than a tenth of the life.
func (l Life) Urgent(now time.Time) bool { return l.endsWithin(now, UrgentWithin, 10) }

func (l Life) endsWithin(now time.Time, most, parts time.Duration) bool {
	return !l.Until.IsZero() && l.Until.Sub(now) < max(0, min(most, l.Until.Sub(l.From)/parts))
}

// Ends is the predicate of a sentence about a certificate.
func (l Life) Ends() string {
	text := "expires at " + l.Until.UTC().Format(time.RFC3339)
	if l.CA != "" {
		text += fmt.Sprintf(", with the CA %.64q", l.CA)
	}
	return text
}

// OfChains returns the life of a certificate, given the chains that lead from it to a CA. A chain ends with the first of
// its members, and the certificate with the last of its chains.
func OfChains(chains ...[]*x509.Certificate) (longest Life) {
	for _, chain := range chains {
		if len(chain) == 0 {
			continue
		}
		life := Life{From: chain[0].NotBefore, Until: chain[0].NotAfter}
		for _, ca := range chain[1:] {
			if !ca.NotAfter.After(life.Until) {
				life = Life{From: ca.NotBefore, Until: ca.NotAfter, CA: ca.Subject.CommonName}
			}
		}
		if life.Until.After(longest.Until) {
			longest = life
		}
	}
	return longest
}
