package planlog

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// decoder converts a log to UTF-8 if it begins with a byte order mark, as PowerShell writes it.
type decoder struct {
	out   io.Writer
	start []byte         // the first bytes, while they may be a mark
	to    io.WriteCloser // nil until that is decided
}

var marks = []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"}

func (d *decoder) Write(data []byte) (int, error) {
	if d.to != nil {
		return d.to.Write(data)
	}
	d.start = append(d.start, data...)
	var conversion transform.Transformer = transform.Nop
	for _, mark := range marks {
		if len(d.start) < len(mark) && hasCommonStart(d.start, mark) {
			return len(data), nil
		}
		if bytes.HasPrefix(d.start, []byte(mark)) {
			conversion = unicode.BOMOverride(transform.Nop)
		}
	}
	d.to = transform.NewWriter(d.out, conversion)
	_, err := d.to.Write(d.start)
	d.start = nil
	return len(data), err
}

func (d *decoder) Close() error {
	if d.to == nil {
		_, err := d.out.Write(d.start)
		d.start = nil
		return err
	}
	return d.to.Close()
}
