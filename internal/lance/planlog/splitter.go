package planlog

import (
	"bytes"
	"io"
	"slices"
	"strings"
)

// splitter cuts a log into lines, gives them to an assembler, and passes on what that does not take.
type splitter struct {
	assembler
	envelopes envelopes
	rest      io.Writer
	out       []byte // for rest, at the end of a Write

	line  []byte // unfinished
	sent  int    // how much of it was passed on
	parts []byte // the records of a line that a collector has split
	lines func(int64)
}

// Write never fails: a rest that is closed must not stop the log.
func (s *splitter) Write(data []byte) (int, error) {
	var lines int64
	for piece := range bytes.Lines(data) {
		s.line = append(s.line, piece...)
		if piece[len(piece)-1] == '\n' {
			s.endLine()
			lines++
		}
	}
	s.lines(lines)
	if len(s.line) > 0 && !s.mayClaim(s.line) && s.envelopes.field == "" {
		s.send(possibleHeader(s.line))
	}
	s.shorten()
	s.flush()
	return len(data), nil
}

func (s *splitter) endLine() {
	record := string(s.line)
	lines, isEnvelope := s.envelopes.open(strings.TrimRight(record, "\r\n"))
	switch {
	case !isEnvelope:
		if !s.assembler.line(record, s.sent) {
			s.send(len(s.line))
		}
	case lines == nil:
		if len(s.parts) <= maxPlan {
			s.parts = append(s.parts, s.line[s.sent:]...)
		}
	default:
		isPlan := false
		for _, line := range lines {
			isPlan = s.assembler.line(line, len(line)) || isPlan
		}
		if !isPlan {
			s.out = append(s.out, s.parts...)
			s.send(len(s.line))
		}
		s.parts = nil
	}
	s.line = s.line[:0]
	s.sent = 0
}

// send passes the unfinished line on, up to end.
func (s *splitter) send(end int) {
	if end > s.sent {
		s.out = append(s.out, s.line[s.sent:end]...)
		s.sent = end
	}
}

// shorten bounds an unfinished line. Its start tells whose it is, and its end may have a header.
func (s *splitter) shorten() {
	const kept = 2 * maxPrefix
	if len(s.line)-s.sent > maxPlan {
		head := plain(string(s.line[:kept]))
		s.begin(head, false)
		p, text := s.source(head)
		if p != nil && (p.isOpen || hasCommonStart([]byte(text), indent)) {
			p.discard()
			s.line = slices.Delete(s.line, kept, len(s.line)-kept)
			return
		}
		s.send(len(s.line) - maxHeader)
	}
	if s.sent > 2*kept {
		s.line = slices.Delete(s.line, kept, s.sent-kept)
		s.sent = 2 * kept
	}
}

func (s *splitter) flush() {
	if s.rest != nil && len(s.out) > 0 {
		_, _ = s.rest.Write(s.out)
	}
	s.out = s.out[:0]
}

// pause tells that the log is quiet. The logger writes a record at once, so what was held back for lack of its sequel has none.
func (s *splitter) pause() {
	if len(s.line) == 0 {
		s.finishIf(func(p *plan) bool { return p.hasEnd })
	}
	if len(s.plans) == 0 {
		s.send(len(s.line))
	}
	s.flush()
}

// close ends the log. An unfinished line of a plan is a cut.
func (s *splitter) close() {
	if len(s.line) > 0 {
		s.lines(1)
		p, text := s.source(plain(string(s.line)))
		switch {
		case p != nil && !p.hasEnd && hasCommonStart([]byte(text), indent):
			p.isGarbled = p.isGarbled || len(text) > len(indent)
		case p != nil && p.isOpen, s.envelopes.field != "" && len(s.plans) > 0 && !bytes.HasSuffix(s.line, []byte("}")):
		default:
			s.endLine()
		}
		s.line = nil
		s.sent = 0
	}
	s.finishIf(func(p *plan) bool {
		p.isLast = true
		return true
	})
	s.flush()
}

// reset forgets all text in hand.
func (s *splitter) reset() {
	s.plans = nil
	s.envelopes = envelopes{}
	s.line = nil
	s.sent = 0
	s.parts = nil
	s.out = nil
}
