package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
)

// adminDoc is a Thrift struct as the API's JSON has it.
type adminDoc = map[string]any

// read reads a value. The protocol bounds lengths and the depth of what is skipped; no type of the contract holds itself.
func (t *idlType) read(ctx context.Context, in thrift.TProtocol) (any, error) {
	switch t.wire {
	case thrift.BOOL:
		return in.ReadBool(ctx)
	case thrift.I64:
		return in.ReadI64(ctx)
	case thrift.STRING:
		return in.ReadString(ctx)
	case thrift.I32:
		n, err := in.ReadI32(ctx)
		if name, known := t.names[n]; known {
			return name, err
		} else if t.names != nil {
			return fmt.Sprintf("unknown(%d)", n), err
		}
		return int64(n), err
	case thrift.LIST:
		return t.readList(ctx, in)
	}
	return t.readStruct(ctx, in)
}

func (t *idlType) readList(ctx context.Context, in thrift.TProtocol) ([]any, error) {
	wire, size, err := in.ReadListBegin(ctx)
	if err != nil {
		return nil, err
	}
	if size > 0 && wire != t.elem.wire {
		return nil, errors.New("a list has elements of another type")
	}
	list := []any{}
	for range size {
		v, err := t.elem.read(ctx, in)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, in.ReadListEnd(ctx)
}

func (t *idlType) readStruct(ctx context.Context, in thrift.TProtocol) (adminDoc, error) {
	if _, err := in.ReadStructBegin(ctx); err != nil {
		return nil, err
	}
	doc := adminDoc{}
	for {
		_, wire, id, err := in.ReadFieldBegin(ctx)
		if err != nil {
			return nil, err
		}
		if wire == thrift.STOP {
			break
		}
		if i := slices.IndexFunc(t.fields, func(f idlField) bool { return f.id == id && f.wire == wire }); i < 0 {
			err = in.Skip(ctx, wire)
		} else {
			doc[t.fields[i].key], err = t.fields[i].readField(ctx, in)
		}
		if err = errors.Join(err, in.ReadFieldEnd(ctx)); err != nil {
			return nil, err
		}
	}
	for _, f := range t.fields {
		if f.required && doc[f.key] == nil {
			return nil, fmt.Errorf("%s.%s is missing", t.name, f.label)
		}
	}
	return doc, in.ReadStructEnd(ctx)
}

func (f idlField) readField(ctx context.Context, in thrift.TProtocol) (any, error) {
	v, err := f.read(ctx, in)
	switch ms, _ := v.(int64); {
	case !f.millis:
		return v, err
	case !f.instant:
		return strconv.FormatInt(ms, 10) + "ms", err
	case ms == 0:
		return "", err
	default:
		const last = 253402300799999 // the end of the year 9999, and of RFC 3339
		return time.UnixMilli(min(max(ms, 1), last)).UTC().Format(time.RFC3339Nano), err
	}
}

// idlWriter writes answers. It keeps the first error.
type idlWriter struct {
	ctx context.Context // each call of the protocol takes it
	out thrift.TProtocol
	err error
}

func (w *idlWriter) did(errs ...error) {
	if w.err == nil {
		w.err = errors.Join(errs...)
	}
}

// write writes a value of the API's JSON; nil is written as zero.
func (w *idlWriter) write(t *idlType, v any) {
	switch t.wire {
	case thrift.BOOL:
		w.did(w.out.WriteBool(w.ctx, v == true))
	case thrift.I64:
		w.did(w.out.WriteI64(w.ctx, adminNumber(v)))
	case thrift.I32:
		w.did(w.out.WriteI32(w.ctx, t.number(v)))
	case thrift.STRING:
		w.did(w.out.WriteString(w.ctx, adminText(v)))
	case thrift.LIST:
		list, _ := v.([]any)
		w.did(w.out.WriteListBegin(w.ctx, t.elem.wire, len(list)))
		for _, elem := range list {
			w.write(t.elem, elem)
		}
		w.did(w.out.WriteListEnd(w.ctx))
	default:
		w.writeStruct(t, adminObject(v))
	}
}

func (w *idlWriter) writeStruct(t *idlType, doc adminDoc) {
	if adjust := adminAnswers[t.name]; adjust != nil {
		adjust(doc)
	}
	w.did(w.out.WriteStructBegin(w.ctx, t.name))
	for _, f := range t.fields {
		v := adminAt(doc, f.key)
		if v == nil && !f.required {
			continue
		}
		if text := adminText(v); f.millis && text != "" {
			v = w.millis(f, text)
		}
		w.did(w.out.WriteFieldBegin(w.ctx, f.label, f.wire, f.id))
		w.write(f.idlType, v)
		w.did(w.out.WriteFieldEnd(w.ctx))
	}
	w.did(w.out.WriteFieldStop(w.ctx), w.out.WriteStructEnd(w.ctx))
}

func (w *idlWriter) millis(f idlField, text string) int64 {
	if f.instant {
		at, err := time.Parse(time.RFC3339, text)
		w.did(err)
		return at.UnixMilli()
	}
	d, err := time.ParseDuration(text)
	w.did(err)
	return d.Milliseconds()
}

// number returns an i32, or the number of an enum's name. A name that the contract lacks is 0, which clients show as unknown.
func (t *idlType) number(v any) int32 {
	for n, name := range t.names {
		if strings.EqualFold(name, adminText(v)) {
			return n
		}
	}
	return int32(adminNumber(v)) //nolint:gosec // the API has these in 32 bits too
}

// adminAt returns what a key such as address.host leads to, or nil. The key "." is the whole.
func adminAt(v any, key string) any {
	for part := range strings.FieldsFuncSeq(key, func(r rune) bool { return r == '.' }) {
		v = adminObject(v)[part]
	}
	return v
}

func adminObject(v any) adminDoc {
	if doc, _ := v.(adminDoc); doc != nil {
		return doc
	}
	return adminDoc{}
}

func adminText(v any) string {
	text, _ := v.(string)
	return text
}

func adminList(v any) []any {
	list, _ := v.([]any)
	return list
}

func adminNumber(v any) int64 {
	n, _ := v.(int64)
	if text, ok := v.(json.Number); ok {
		n, _ = text.Int64() // the API has whole numbers where the contract has
	}
	return n
}
