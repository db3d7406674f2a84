package compat

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// FuzzAdminRequest reads any bytes as the request of any method, and brings it into the API's form.
func FuzzAdminRequest(f *testing.F) {
	methods := slices.Sorted(maps.Keys(adminMethods))
	over := func(data []byte) (thrift.TProtocol, *thrift.TMemoryBuffer) {
		buffer := &thrift.TMemoryBuffer{Buffer: bytes.NewBuffer(data)}
		return thrift.NewTBinaryProtocolConf(buffer, &thrift.TConfiguration{MaxMessageSize: 1 << 16, MaxContainerSize: adminMaxItems}), buffer
	}
	for i := range methods {
		for _, request := range []byID{adminSubmit("x").with(byID{1: byID{1: "token"}, 13: []any{byID{1: "k", 2: "v"}}, 16: byID{1: 1}}), {2: 1, 4: 5, 10: 7}} {
			p, buffer := over(nil)
			if err := (byID{1: request}).Write(f.Context(), p); err != nil {
				f.Fatal(err)
			}
			f.Add(uint(i), buffer.Bytes())
		}
	}
	f.Fuzz(func(t *testing.T, which uint, data []byte) {
		name := methods[which%uint(len(methods))]
		arguments := adminContract().methods[name].arguments
		in, _ := over(data)
		doc, err := arguments.readStruct(t.Context(), in)
		if err != nil {
			return
		}
		err = (&Admin{}).newCall(t.Context(), adminObject(doc["request"])).check(adminMethods[name], arguments.fields[0].idlType)
		if p, ok := errors.AsType[*api.Problem](err); err != nil && (!ok || p.Code != refuse.CodeInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	})
}
