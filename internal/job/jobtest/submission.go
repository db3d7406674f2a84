package jobtest

import (
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// idContract is the schema contract of a column id of type int64.
const idContract = `{"scv":1,"flds":[{"fid":0,"nn":"id","nt":"int64","nul":false}]}`

// Submission asks for something to be done to an index of a table that no master can read: a B-tree on its column id.
func Submission(do mutation.Kind, catalog, table, index string) intake.Submission {
	s := intake.Submission{
		Catalog: catalog, Database: "db", Name: "t", Table: table, IndexName: index, Mutation: do, DatasetVersion: 7,
	}
	if do != mutation.Drop {
		s.IndexType, s.Column, s.SchemaContract = "btree", "id", idContract
	}
	return s
}
