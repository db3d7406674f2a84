package planlog

import (
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Reader takes a log in any chunks, and collects the queries in it. They may be read and taken while another goroutine writes.
type Reader struct {
	decoder  io.WriteCloser
	splitter splitter
	findings findings
}

// NewReader returns a Reader that passes all but plans on to rest, which may be nil. Only a log with a byte order mark is changed, to
// UTF-8. An unfinished line is passed on at once, unless it may belong to a plan.
func NewReader(rest io.Writer) *Reader {
	r := &Reader{}
	r.decoder = transform.NewWriter(&r.splitter, unicode.BOMOverride(transform.Nop)) // PowerShell writes a mark
	r.splitter.rest = rest
	r.splitter.finished = r.findings.add
	r.splitter.release = func(text string) { r.splitter.out = append(r.splitter.out, text...) }
	r.splitter.lines = func(lines int64) { r.findings.count(func(s *Stats) { s.Lines += lines }) }
	return r
}

// Write reads a piece of the log. Errors of rest are ignored.
func (r *Reader) Write(data []byte) (int, error) { return r.decoder.Write(data) }

// Close ends the log.
func (r *Reader) Close() error {
	err := r.decoder.Close()
	r.splitter.close()
	return err
}

// Queries returns each shape once, with its count, in a stable order.
func (r *Reader) Queries() []Query { return r.findings.queries(true) }

// Tableless returns the queries whose plans name no table, which Stats counts as unreadable. Most were answered by an index alone.
func (r *Reader) Tableless() []Query { return r.findings.queries(false) }

// Take returns both kinds of queries, and forgets them.
func (r *Reader) Take() []Query { return r.findings.take() }

// PutBack leaves queries for the next Take.
func (r *Reader) PutBack(queries []Query) { r.findings.putBack(queries) }

// Pause says that the log is quiet, so that its last plan counts now. It must not be called during a Write.
func (r *Reader) Pause() { r.splitter.pause() }

// Stats returns the counts so far.
func (r *Reader) Stats() Stats { return r.findings.totals() }
