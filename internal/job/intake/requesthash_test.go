package intake_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// TestRequestHash: each part of a request counts, and only who asks and why, the request id
// and the dry run do not.
func TestRequestHash(t *testing.T) {
	base := intake.Submission{
		Actor: "ann", RequestID: "r", Table: "lake/t", Column: "vec", IndexName: "i", Mutation: mutation.Create,
		IndexType: "ivf_pq", Properties: map[string]string{"a": "b", "c": "d"}, ExecuteDeadline: 5,
		Catalog: "c", Database: "d", Name: "n", DatasetVersion: 3, SchemaContract: "{}", StoredIndexName: "I",
	}
	hash := intake.RequestHash(base)
	seen := map[job.Hash]string{hash: "the base"}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[intake.Submission]()) {
		if field.Anonymous {
			continue
		}
		changed := base
		name := field.Name
		switch f := reflect.ValueOf(&changed).Elem().FieldByIndex(field.Index); f.Kind() {
		case reflect.String:
			f.SetString(f.String() + "x")
		case reflect.Bool:
			f.SetBool(!f.Bool())
		case reflect.Int32, reflect.Int64:
			f.SetInt(f.Int() + 1)
		case reflect.Float64:
			f.SetFloat(f.Float() + 0.5)
		case reflect.Uint8:
			f.SetUint(f.Uint() + 1)
		case reflect.Slice:
			f.Set(reflect.Append(f, reflect.Zero(f.Type().Elem())))
		case reflect.Map:
			changed.Properties = maps.Clone(base.Properties)
			changed.Properties["a"] = "x"
		case reflect.Struct:
			switch name {
			case "Integrity":
				changed.Integrity.Accept = "x"
			case "Pin":
				changed.Pin.Name = "x"
			default:
				changed.Origin.Reason, changed.Routine.MergeOnly = "x", true
				changed.Access.Maintains, changed.Mandate.AnyHour = true, true
			}
		default:
			t.Fatalf("no way to change %s", name)
		}
		got := intake.RequestHash(changed)
		if slices.Contains([]string{"Actor", "Access", "Origin", "Mandate", "Asked", "Routine", "MetricSource", "RequestID", "DryRun", "FitTable", "Where"}, name) {
			if got != hash {
				t.Errorf("%s counts", name)
			}
			continue
		}
		if other, taken := seen[got]; taken {
			t.Errorf("%s hashes like %s", name, other)
		}
		seen[got] = name
	}
	// The boundary between two parts counts.
	one, other := intake.Submission{Table: "a", Column: "bc"}, intake.Submission{Table: "ab", Column: "c"}
	if intake.RequestHash(one) == intake.RequestHash(other) {
		t.Error("two parts run together")
	}
}

// TestRequestHashPinned: the hash is stored, so it stays what it is.
func TestRequestHashPinned(t *testing.T) {
	h := intake.RequestHash(intake.Submission{Table: "lake/t", IndexName: "i", Mutation: mutation.Drop})
	if got, want := hex.EncodeToString(h[:]), "944a5181040ff964007cd21f11b29bef41f8c096a5ed08d3f965f7c702c81b51"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestTheOptionsAreHashedInTheirReleasedOrder(t *testing.T) {
	body := []byte(`{"table":"t","engine":"ray","older_than":"1s","fresh_handles":true,"oldest_reader":"lance-3.0",` +
		`"reclaim":true,"orphan_age":"2s","erase":true,"integrity":{"accept":"x"},"undo":1}`)
	var s intake.Submission
	if err := json.Unmarshal(body, &s); err != nil {
		t.Fatal(err)
	}
	if intake.RequestHash(s) != sha256.Sum256(body) {
		now, _ := json.Marshal(s)
		t.Errorf("the hash is that of %s", now)
	}
}
