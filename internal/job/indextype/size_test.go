package indextype_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
)

func TestSizeBounds(t *testing.T) {
	for text, want := range map[string]indextype.SizeBound{
		"500MB": {Bytes: 500e6}, "2 gib": {Bytes: 2 << 30}, "1.5GB": {Bytes: 15e8}, "1001B": {Bytes: 1001}, "1M": {Bytes: 1e6},
		"25%": {Share: 0.25}, " 12.5 %": {Share: 0.125}, "100%": {Share: 1},
		"500": {}, "0MB": {}, "-1MB": {}, "MB": {}, "9999999999TiB": {}, "0.25": {}, "0%": {}, "101%": {}, "-5%": {}, "%": {},
	} {
		got, err := indextype.ParseSizeBound(text)
		if got != want || (err != nil) != want.IsZero() {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
		if again, _ := indextype.ParseSizeBound(got.String()); again != got {
			t.Errorf("%+v is written as %s", got, got)
		}
	}
}
