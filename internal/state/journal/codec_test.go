package journal

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"pgregory.net/rapid"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// drawn lets rapid choose the leaves.
type drawn struct{ t *rapid.T }

func (d drawn) text(path string) string {
	return rapid.OneOf(rapid.Just(""), rapid.StringN(-1, -1, 64), rapid.StringMatching(`[\x00-\xff]{0,20}`)).Draw(d.t, path)
}

func (d drawn) number(path string, bits int) int64 {
	if bits == 32 {
		return int64(rapid.Int32().Draw(d.t, path))
	}
	return rapid.OneOf(rapid.Just(int64(0)), rapid.Int64(), rapid.Just(int64(math.MinInt64))).Draw(d.t, path)
}

func (d drawn) pick(path string, n int) int { return rapid.IntRange(0, n-1).Draw(d.t, path) }
func (d drawn) size(path string) int        { return rapid.IntRange(0, 3).Draw(d.t, path) }

// TestRoundTrip: for every kind and level, a value comes back equal, and the same value always has the same bytes.
func TestRoundTrip(t *testing.T) {
	for _, s := range subjects() {
		t.Run(s.name, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				v := s.make(upTo{MaxLevel, drawn{t}})
				data, err := s.encode(v)
				if err != nil {
					t.Fatalf("encode %+v: %v", v, err)
				}
				back, err := s.decode(data)
				if err != nil {
					t.Fatalf("decode %x: %v", data, err)
				}
				if !reflect.DeepEqual(v, back) {
					t.Fatalf("%+v came back as %+v", v, back)
				}
				again, err := s.encode(back)
				if err != nil || !bytes.Equal(data, again) {
					t.Fatalf("encoded again: %x, not %x (%v)", again, data, err)
				}
			})
		})
	}
}

// TestDamage flips, cuts and extends the bytes of every kind. Nothing but the very
// value may come out of it: a flipped byte is another value or an error.
func TestDamage(t *testing.T) {
	long.Test(t)
	for _, s := range subjects() {
		t.Run(s.name, func(t *testing.T) {
			v := s.make(upTo{MaxLevel, &full{}})
			data, err := s.encode(v)
			if err != nil {
				t.Fatal(err)
			}
			for n := range data {
				if _, err := s.decode(data[:n]); err == nil {
					t.Errorf("the first %d of %d bytes were accepted", n, len(data))
				}
				for _, bit := range []byte{0x01, 0x10, 0x80} {
					damaged := bytes.Clone(data)
					damaged[n] ^= bit
					if other, err := s.decode(damaged); err == nil && reflect.DeepEqual(other, v) {
						t.Errorf("byte %d flipped by %#x is read as the same value", n, bit)
					}
				}
			}
			for _, tail := range []string{"\x00", "\x01", string(data)} {
				wantCorrupt(t, s, append(bytes.Clone(data), tail...))
			}
		})
	}
}

func wantCorrupt(t *testing.T, s subject, data []byte) {
	t.Helper()
	if _, err := s.decode(data); !errors.As(err, new(*CorruptError)) {
		t.Fatalf("%s: decode answers %v, not a CorruptError", s.name, err)
	}
}

func wantUnsupported(t *testing.T, s subject, data []byte) {
	t.Helper()
	_, err := s.decode(data)
	if !errors.As(err, new(*UnsupportedError)) || !strings.Contains(err.Error(), "upgrade this node") {
		t.Errorf("%s: decode answers %v, not that the node must be upgraded", s.name, err)
	}
}

func TestUnknownCommand(t *testing.T) {
	s := commandSubject(job.Cancel{})
	for _, number := range []int{0, len(commands), 0x1234} {
		data := must(s.encode(s.make(least{})))
		data[1], data[2] = byte(number>>8), byte(number)
		wantUnsupported(t, s, data)
	}
}

// fields are the encoded fields of a struct by their numbers.
type fields map[int]cbor.RawMessage

// changed encodes what edit makes of a value's fields.
func (s subject) changed(t *testing.T, v any, edit func(fields)) []byte {
	t.Helper()
	data := must(s.encode(v))
	header := 0
	if s.isCommand() {
		header = headerSize
	}
	var f fields
	if err := cbor.Unmarshal(data[header:], &f); err != nil {
		t.Fatal(err)
	}
	edit(f)
	return append(bytes.Clone(data[:header]), must(encoder.Marshal(f))...)
}

// TestUnknownFieldIsUnsupported adds a field, as a newer build would, to the struct itself and to each inside it.
func TestUnknownFieldIsUnsupported(t *testing.T) {
	const newer = 200
	for _, s := range subjects() {
		v := s.make(&full{})
		wantUnsupported(t, s, s.changed(t, v, func(f fields) { f[newer] = []byte{7} }))
		s.changed(t, v, func(outer fields) {
			for number, raw := range outer {
				var inner fields
				if raw[0]>>5 != cborMap || cbor.Unmarshal(raw, &inner) != nil {
					continue
				}
				inner[newer] = []byte{7}
				wantUnsupported(t, s, s.changed(t, v, func(f fields) { f[number] = must(encoder.Marshal(inner)) }))
			}
		})
	}
}

// TestInvalid refuses what must not be journaled: unknown enum numbers, texts and lists out of bounds, newer levels,
// and foreign types.
func TestInvalid(t *testing.T) {
	valid := job.Complete{Code: job.CodeNativeOK, Proof: job.ProofNone}
	for name, c := range map[string]job.Command{
		"code 0":           job.Complete{Proof: job.ProofNone},
		"code 13":          job.Complete{Code: 13, Proof: job.ProofNone},
		"proof 0":          job.Complete{Code: job.CodeNativeOK},
		"proof 4":          job.Complete{Code: job.CodeNativeOK, Proof: 4},
		"late code":        job.RecordLateResult{Code: 99, Proof: job.ProofNone},
		"termination":      job.RecordTermination{Proof: 7},
		"mutation":         job.Admit{Snapshot: job.Snapshot{Source: 1}},
		"snapshot source":  job.Admit{Spec: job.Spec{Mutation: 1}, Snapshot: job.Snapshot{Source: 3}},
		"index type":       job.Admit{Spec: job.Spec{Mutation: 1, IndexType: "HNSW"}, Snapshot: job.Snapshot{Source: 1}},
		"backend state":    job.SetBackendState{State: 9},
		"refresher":        job.PutCatalog{Catalog: catalog.Catalog{Refresher: catalog.Refresher{Kind: "smtp"}}},
		"level too high":   job.RaiseLevel{Level: MaxLevel + 1},
		"formed too high":  job.Form{Level: MaxLevel + 1},
		"foreign":          foreign{},
		"pointer":          &valid,
		"nothing":          nil,
		"long actor":       job.Cancel{Header: job.Header{Actor: strings.Repeat("x", safetext.MaxName+1)}},
		"long note":        job.ForceRelease{Note: strings.Repeat("x", safetext.MaxNote+1)},
		"long invocation":  job.MarkRunning{InvocationID: strings.Repeat("x", job.MaxInvocationID+1)},
		"long message":     job.Complete{Code: 5, Proof: 1, Message: strings.Repeat("x", safetext.MaxMessage+1)},
		"long contract":    job.Admit{Spec: job.Spec{Mutation: 1}, Snapshot: job.Snapshot{Source: 1, SchemaContract: strings.Repeat("x", job.MaxSchemaContract+1)}},
		"role":             job.PutToken{Role: 9},
		"no role":          job.PutToken{},
		"too many members": job.Quarantine{Members: make([]job.Member, maxList+1)},
		"long node id":     job.PutMember{NodeID: strings.Repeat("x", safetext.MaxName+1)},
		"long member":      job.Form{Level: 1, Members: []job.Member{{Address: strings.Repeat("x", safetext.MaxName+1)}}},
		"too many labels":  job.AddBackend{Labels: make([]job.Label, maxList+1)},
		"too many options": job.PutCatalog{Catalog: catalog.Catalog{Options: make([]catalog.Option, maxList+1)}},
	} {
		var invalid *InvalidError
		if _, err := Encode(c); !errors.As(err, &invalid) {
			t.Errorf("%s: Encode answers %v, not an InvalidError", name, err)
		}
	}
	for _, code := range []int{0, 13, 99, 256, -1} {
		data := commandSubject(valid).changed(t, valid, func(f fields) { f[7] = must(encoder.Marshal(code)) })
		if _, err := Decode(data); !errors.As(err, new(*CorruptError)) {
			t.Errorf("result code %d: Decode answers %v", code, err)
		}
	}
}

type foreign struct{ job.Header }

func (foreign) Name() string { return job.Cancel{}.Name() }

// TestRecordsTakeLongerTexts: what a transition composed a little too long must not stop a cluster; what threatens
// memory must.
func TestRecordsTakeLongerTexts(t *testing.T) {
	member := job.Member{NodeID: strings.Repeat("x", 2*safetext.MaxName)}
	if _, err := EncodeRecord(member); err != nil {
		t.Error(err)
	}
	member.NodeID = strings.Repeat("x", MaxSize)
	for _, v := range []any{member, nil, (*job.Record)(nil)} {
		if _, err := EncodeRecord(v); !errors.As(err, new(*InvalidError)) {
			t.Errorf("EncodeRecord(%T) answers %v", v, err)
		}
	}
	for _, data := range []string{"", "\xf6", "\x80", "\x01"} {
		if _, err := DecodeRecord[*job.Member]([]byte(data)); !errors.As(err, new(*CorruptError)) {
			t.Errorf("%x is answered by %v", data, err)
		}
	}
}

// TestLevelInForce: a node does not go past the point where a level that it does not know begins.
func TestLevelInForce(t *testing.T) {
	raise := commandSubject(job.RaiseLevel{})
	wantUnsupported(t, raise, raise.changed(t, job.RaiseLevel{Level: 1}, func(f fields) { f[3] = must(encoder.Marshal(MaxLevel + 1)) }))
	cluster := recordSubject[job.Cluster]()
	wantUnsupported(t, cluster, must(EncodeRecord(job.Cluster{Level: MaxLevel + 1})))
	// What the level adds to the record does not hide which level it is.
	data := cluster.changed(t, job.Cluster{Level: MaxLevel + 1}, func(f fields) { f[200] = []byte{7} })
	if _, err := cluster.decode(data); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("feature level %d is in force", MaxLevel+1)) {
		t.Errorf("a cluster's record with a new field is answered by %v", err)
	}
}

// TestHostileLengths: a few bytes that promise much are refused before memory is taken for them.
func TestHostileLengths(t *testing.T) {
	command := func(body string) []byte { return append([]byte{format, 0, 8}, must(hex.DecodeString(body))...) }
	for name, data := range map[string][]byte{
		"text":        command("a1027a7fffffff"),
		"text, huge":  command("a1027bffffffffffffffff"),
		"list":        append([]byte{format, 0, 1}, must(hex.DecodeString("a1059a7fffffff"))...),
		"map":         command("ba7fffffff01"),
		"endless":     command("bf01"),
		"deep":        command("a101" + strings.Repeat("81", 64)),
		"empty":       {},
		"header only": {format, 0, 8},
		"no format":   {0, 0, 8, 0xA0},
		"too long":    append(command("a1025a000f0000"), make([]byte, MaxSize)...),
	} {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := Decode(data)
			runtime.ReadMemStats(&after)
			if !errors.As(err, new(*CorruptError)) {
				t.Errorf("Decode answers %v", err)
			}
			if taken := after.TotalAlloc - before.TotalAlloc; taken > 64<<10 {
				t.Errorf("%d bytes of input made Decode take %d bytes", len(data), taken)
			}
		})
	}
}

// TestOneEncoding: the same content in other bytes is refused: a padded number, fields in another order, one twice.
func TestOneEncoding(t *testing.T) {
	for name, body := range map[string]string{
		"padded number":   "a401180102613a03010401",
		"other order":     "a402613a010103010401",
		"a field twice":   "a50101010102613a03010401",
		"an empty field":  "a5010102613a030104010560",
		"trailing":        "a4010102613a0301040100",
		"text as a field": "a5010102613a0301040161350560",
	} {
		data := append([]byte{format, 0, 8}, must(hex.DecodeString(body))...)
		if _, err := Decode(data); !errors.As(err, new(*CorruptError)) {
			t.Errorf("%s: Decode answers %v", name, err)
		}
	}
	good := must(Encode(job.Cancel{Header: job.Header{At: 1, Actor: ":"}, Job: 1, Expected: 1}))
	if want := "c10008a4010102613a03010401"; hex.EncodeToString(good) != want {
		t.Errorf("it is encoded as %x, not %s", good, want)
	}
}

func FuzzDecodeCommand(f *testing.F) {
	for _, s := range subjects() {
		if s.isCommand() {
			f.Add(must(s.encode(s.make(&full{}))))
			f.Add(must(s.encode(s.make(least{}))))
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := Decode(data)
		if err != nil {
			wantTyped(t, err)
			return
		}
		if again, err := Encode(c); err != nil || !bytes.Equal(again, data) {
			t.Fatalf("%x decodes to %+v and encodes to %x (%v)", data, c, again, err)
		}
	})
}

func FuzzDecodeRecord(f *testing.F) {
	records := subjects()[:8]
	for n, s := range records {
		f.Add(n, must(s.encode(s.make(&full{}))))
		f.Add(n, must(s.encode(s.make(least{}))))
	}
	f.Fuzz(func(t *testing.T, n int, data []byte) {
		s := records[uint(n)%uint(len(records))]
		v, err := s.decode(data)
		if err != nil {
			wantTyped(t, err)
			return
		}
		if again, err := s.encode(v); err != nil || !bytes.Equal(again, data) {
			t.Fatalf("%x decodes to %+v and encodes to %x (%v)", data, v, again, err)
		}
	})
}

func wantTyped(t *testing.T, err error) {
	t.Helper()
	if !errors.As(err, new(*CorruptError)) && !errors.As(err, new(*UnsupportedError)) {
		t.Fatalf("the error is of no type a caller knows: %v", err)
	}
}

func BenchmarkCommand(b *testing.B) {
	admit := as[job.Command](commandSubject(job.Admit{}).make(&full{}))
	data := must(Encode(admit))
	b.Run("Encode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			must(Encode(admit))
		}
	})
	b.Run("Decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			must(Decode(data))
		}
	})
}

func BenchmarkRecord(b *testing.B) {
	record := recordSubject[job.Record]().make(&full{})
	data := must(EncodeRecord(record))
	b.Run("Encode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			must(EncodeRecord(record))
		}
	})
	b.Run("Decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			must(DecodeRecord[*job.Record](data))
		}
	})
}
