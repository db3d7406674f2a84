package lance

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// ContractVersion is the one version of schema contracts.
const ContractVersion = 1

// Multivector is the type of a list of vectors in a contract.
const Multivector = "multivector"

// Contract is a schema contract: what a backend holds a column against before it builds on it. docs/backends/schema-contract.md
// describes it. Its bytes are compared and journaled, so the order of its keys is fixed.
type Contract struct {
	Version int             `json:"scv"`
	Fields  []ContractField `json:"flds"` // exactly one
}

// ContractField is the column of a contract. Pointers are there so that a reader can tell what is missing.
type ContractField struct {
	ID       *int32 `json:"fid"`
	Name     string `json:"nn"` // the path in lower case
	Type     string `json:"nt"`
	Nullable *bool  `json:"nul"`
	// Of vectors and multivectors alone.
	Dimension       int32  `json:"fsd,omitempty"`
	Element         string `json:"vet,omitempty"`
	ElementNullable *bool  `json:"ven,omitempty"`
}

// JSON returns the contract in its one spelling.
func (c Contract) JSON() string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // types are spelled with < and >
	_ = e.Encode(c)        // strings, numbers and bools always encode
	return strings.TrimSuffix(b.String(), "\n")
}

// Column is what the choice of an index on this column depends on. rows are the table's.
func (f ContractField) Column(path string, rows int64) indextype.Column {
	c := indextype.Column{Name: path, Type: f.Type, Dimension: f.Dimension, Rows: rows}
	if f.Element != "" {
		c.Type += " of " + f.Element
	}
	return c
}

// SchemaContract returns the contract of a column. A type that a contract cannot state is refused.
func SchemaContract(c Column) (Contract, error) {
	t := c.Type()
	switch {
	case t.Kind == StructKind && !c.Geometry:
		return Contract{}, &Error{Code: ColumnUnsupported, Reason: fmt.Sprintf(
			"column %s is a struct; name one of its fields, as in %s", safetext.ShortQuote(c.Path), safetext.ShortQuote(c.Path+".name"))}
	case c.spelling() == "", !utf8.ValidString(c.Path), !utf8.ValidString(c.LogicalType):
		return Contract{}, &Error{Code: ColumnUnsupported, Reason: fmt.Sprintf(
			"column %s has type %s, on which no index can be built here; name a column of another type", safetext.ShortQuote(c.Path), safetext.ShortQuote(c.LogicalType))}
	}
	field := ContractField{ID: new(c.ID), Name: newLower()(c.Path), Type: c.spelling(), Nullable: new(c.Nullable)}
	if field.Type == Multivector {
		t = ParseLogicalType(c.Items)
	}
	if t.Kind == VectorKind && !c.Geometry {
		// The manifest does not tell whether elements may be null.
		field.Dimension, field.Element, field.ElementNullable = t.Dimension, t.Element, new(true)
	}
	return Contract{Version: ContractVersion, Fields: []ContractField{field}}, nil
}
