package api

import (
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

// schemaName names a type in the OpenAPI document. A name that is clear only within its package gets that of the package.
func schemaName(t reflect.Type, hint string) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case t.PkgPath() == reflect.TypeFor[integrity.Report]().PkgPath():
		return "Integrity" + t.Name()
	case t.PkgPath() == reflect.TypeFor[usage.Report]().PkgPath():
		return "Observed" + t.Name()
	case t == reflect.TypeFor[liveness.Breakdown](), t == reflect.TypeFor[liveness.Part]():
		return "Space" + t.Name()
	case t == reflect.TypeFor[rule.Index](), t == reflect.TypeFor[rule.Edit]():
		return "Rule" + t.Name()
	}
	return strings.TrimSuffix(huma.DefaultSchemaNamer(t, hint), "JSON") // the encoded form of a type has its name
}
