package lance

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
)

// The details are those that pylance 15 writes.
func TestParametersOfTokenizersAndPlugins(t *testing.T) {
	for _, tt := range []struct {
		kind          indextype.Type
		details, want string
	}{
		{indextype.Inverted, "\n\x05ngram\x12\t\"English\" ((\x01@\x01H\x01P\x05X\x01", "max_ngram_length=5 max_token_length=40 min_ngram_length=1 prefix_only=true"},
		{indextype.Inverted, "\n\x04code\x12\t\"English\" ((\x01@\x01H\x03P\x03j\x06\x08\x01\x10\x00\x18\x01x\x03", "split_identifiers=true split_on_numerics=false"},
		{indextype.JSON, "\n\x01a\x12 \n\x1e/lance.table.BTreeIndexDetails\x18\x02 \x00", "path=a"},
		{indextype.MinHash, "\x08@\x10\x08\x18\x02\"\x05\n\x03icu", "base_tokenizer=icu num_bands=8 num_hashes=64 shingle_size=2"},
	} {
		if got := strings.Join(Parameters(Index{Type: tt.kind}, []byte(tt.details)), " "); !strings.Contains(got, tt.want) {
			t.Errorf("%s has %s, want %s", tt.kind, got, tt.want)
		}
	}
}

func TestContractsOfMultivectorsAndGeometries(t *testing.T) {
	geometry := extensionName(value{bytes: []byte("\n\x14ARROW:extension:name\x12\x0egeoarrow.point")}) == "geoarrow.point"
	for want, c := range map[string]Column{
		`"nt":"multivector","nul":false,"fsd":8,"vet":"float32"`: {Field: Field{LogicalType: "list"}, Items: "fixed_size_list:float:8"},
		`"nn":"a","nt":"geometry","nul":false}`:                  {Path: "a", Field: Field{LogicalType: "struct", Geometry: geometry}},
		`"nn":"b","nt":"geometry","nul":false}`:                  {Path: "b", Field: Field{LogicalType: "fixed_size_list:double:2", Geometry: geometry}},
		`"nt":"utf8"`:                                            {Field: Field{LogicalType: "string", Geometry: geometry}},
	} {
		if got, err := SchemaContract(c); err != nil || !strings.Contains(got.JSON(), want) {
			t.Errorf("%s, %v; want %s", got.JSON(), err, want)
		}
	}
}
