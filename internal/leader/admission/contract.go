package admission

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// maxContract bounds a schema contract, in bytes.
const maxContract = 4096

var vectorTypes = []string{"fixed_size_list", lance.Multivector}

// parseContract reads a schema contract strictly: what this contract does not
// define is refused, because a backend would compare against it.
func parseContract(text string) (lance.Contract, error) {
	next := `it looks like {"scv":1,"flds":[{"fid":9,"nn":"vec","nt":"fixed_size_list","nul":false,"fsd":8,"vet":"float32","ven":true}]}`
	refuse := func(format string, args ...any) (lance.Contract, error) {
		return lance.Contract{}, invalid(next, "the schema contract is refused: %s", fmt.Sprintf(format, args...))
	}
	if text == "" {
		return refuse("CREATE and REPLACE need one where the master cannot read the table")
	}
	if len(text) > maxContract {
		return refuse("it is over %d bytes", maxContract)
	}
	var c lance.Contract
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&c); err != nil {
		return refuse("%v", err)
	}
	if d.More() {
		return refuse("something follows the JSON object")
	}
	if c.Version != lance.ContractVersion || len(c.Fields) != 1 {
		return refuse("scv must be 1 and flds must have exactly one field")
	}
	f := c.Fields[0]
	if f.ID == nil || *f.ID < 0 || f.Nullable == nil || f.Name == "" || len(f.Name) > safetext.MaxName {
		return refuse("fid (0 or more), nn and nul are required")
	}
	vector := slices.Contains(vectorTypes, f.Type)
	if !vector && !indextype.KnownColumnType(f.Type) {
		if spelling := lance.ParseLogicalType(f.Type).Spelling(); spelling != "" {
			next = fmt.Sprintf("write %s: that is how a contract spells what the manifest calls %s", spelling, f.Type)
		} else {
			next = "docs/backends/schema-contract.md has the types, such as int64, utf8 and timestamp<us,tz=\"UTC\">"
		}
		return refuse("nt %q is no type of a contract", f.Type)
	}
	if vector != (f.Dimension > 0) || vector != (f.Element != "") || vector != (f.ElementNullable != nil) {
		return refuse("fsd, vet and ven go with nt fixed_size_list or multivector, all three, and with no other type")
	}
	if vector && !*f.ElementNullable {
		return refuse("ven must be true: a manifest keeps no element nullability")
	}
	return c, nil
}

// define chooses the index on the column of a contract, and keeps both.
func (s *Service) define(p *plan, column string, c lance.Contract, rows int64) error {
	f := c.Fields[0]
	if f.Name != cases.Lower(language.Und).String(column) {
		return invalid("give the contract of the column the index is for", "the schema contract is of column %q, not of %q", f.Name, column)
	}
	if *f.Nullable && !p.settings.NullableColumnsAllowed && !p.workers {
		return &refuse.Refusal{
			Code:    refuse.CodeColumn,
			Message: fmt.Sprintf("column %q is nullable", column),
			Step:    remedy.Run("if your backends take them, set admission.nullable_columns=allow; otherwise start a worker, which does", remedy.Lancemaster("worker")),
		}
	}
	if refusal := defineType(p, f.Column(column, rows)); refusal != nil {
		return refusal
	}
	p.snapshot.SchemaContract = c.JSON()
	return nil
}
