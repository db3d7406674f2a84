package tlsconf

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// What the log is told of the files in use beside their being loaded.

// nearness is how near a certificate is to its end.
type nearness uint8

const (
	far  nearness = iota
	soon          // two weeks, or a third of its life where that is less
	near          // a day, or a tenth of its life
	ended
)

func (l *loaded) nearness(now time.Time) nearness {
	switch {
	case l.cert == nil:
		return far
	case !now.Before(l.life.Until):
		return ended
	case l.life.Urgent(now):
		return near
	case l.life.Soon(now):
		return soon
	}
	return far
}

// tellTheEnd logs that the certificate comes nearer to its end, once for each step.
func (s *Source) tellTheEnd(now time.Time) {
	l := s.current.Load()
	step := l.nearness(now)
	if step <= s.nearing {
		return
	}
	s.nearing = step
	told := []any{"uses", s.cfg.uses(), "file", s.cfg.Files.Cert, "not_after", l.life.Until.UTC().Format(time.RFC3339)}
	if l.life.CA != "" {
		told = append(told, "with_ca", l.life.CA)
	}
	if step == ended {
		s.cfg.Logger.Error("the TLS certificate in use has expired: connections are refused; put a new one in its place", told...)
		return
	}
	s.cfg.Logger.Warn("the TLS certificate in use expires soon; put a new one in its place", append(told, "left", l.life.Until.Sub(now).Round(time.Second).String())...)
}

// tellTheKey warns when others than this process may read the key: once, until they no longer may or another is
// loaded.
func (s *Source) tellTheKey() {
	if s.cfg.Files.Key == "" {
		return
	}
	k, before := lookAtKey(s.cfg.Files.Key), s.keyOpen
	if s.keyOpen = k.openToOthers(); !s.keyOpen || before {
		return
	}
	s.cfg.Logger.Warn("a TLS key may be read by others than this process; set its mode to 0600, or to 0640 where root owns it and the group is this process's",
		"uses", s.cfg.uses(), "file", s.cfg.Files.Key, "mode", fmt.Sprintf("%#o", k.mode))
}

// tellTheCA warns of a certificate that every master with the same CA file refuses. Only Raft needs this check: other
// peers may trust the certificate's CA by files of their own. The certificate is used all the same, since the other
// masters' files may be newer.
func (s *Source) tellTheCA(l *loaded, now time.Time) {
	if l.cert == nil || l.pool == nil || !slices.Contains(s.cfg.Uses, UseRaft) {
		return
	}
	if _, err := l.verify(now); err != nil {
		s.cfg.Logger.Warn("the TLS certificate leads to no CA in this node's own CA file: every master with that CA file refuses this node; have it issued by one of those CAs, or add its CA to the CA file of every master",
			"uses", s.cfg.uses(), "file", s.cfg.Files.Cert, "ca_file", s.cfg.Files.CA, "error", err.Error())
	}
}

// verify looks for a chain from the certificate to a CA.
func (l *loaded) verify(now time.Time) ([][]*x509.Certificate, error) {
	between := x509.NewCertPool()
	for _, c := range l.given[1:] {
		between.AddCert(c)
	}
	return l.given[0].Verify(x509.VerifyOptions{
		Roots: l.pool, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
}
