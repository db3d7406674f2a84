package compat

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/lancemaster/lancemaster/idl"
)

// idlType is a type of idl/admin.thrift.
type idlType struct {
	name   string
	wire   thrift.TType
	elem   *idlType         // of a list
	fields []idlField       // of a struct
	names  map[int32]string // of an enum
}

// idlField is a field of a struct.
type idlField struct {
	*idlType
	id       int16
	label    string // in the contract
	key      string // in the API's JSON
	required bool
	millis   bool // a time or a duration, which the API has as text
	instant  bool
}

// idlMethod is a method of the service: the struct of its arguments, and its result.
type idlMethod struct{ arguments, result *idlType }

// idlContract is the admin service.
type idlContract struct {
	types   map[string]*idlType
	methods map[string]idlMethod
}

// adminContract reads the contract. It knows the part of Thrift's language that this one file uses.
var adminContract = sync.OnceValue(func() idlContract {
	var (
		comments  = regexp.MustCompile(`(?s)/\*.*?\*/|//[^\n]*`)
		blocks    = regexp.MustCompile(`(enum|struct|exception|service) (\w+) \{([^}]*)\}`)
		constants = regexp.MustCompile(`(\w+) = (\d+)`)
		fields    = regexp.MustCompile(`(\d+): (required|optional) (?:shared\.)?(\S+) (\w+)`)
		methods   = regexp.MustCompile(`(\w+) (\w+)\(1: (\w+) request\)`)
		instants  = regexp.MustCompile(`(_at|^at|since|until|timestamp)_ms$`)
	)
	c := idlContract{methods: map[string]idlMethod{}, types: map[string]*idlType{
		"bool": {wire: thrift.BOOL}, "i32": {wire: thrift.I32}, "i64": {wire: thrift.I64}, "string": {wire: thrift.STRING}, "binary": {wire: thrift.STRING},
	}}
	for _, block := range blocks.FindAllStringSubmatch(comments.ReplaceAllString(idl.Shared+idl.Admin, ""), -1) {
		t, body := c.named(block[2]), block[3]
		if block[1] == "enum" {
			t.wire, t.names = thrift.I32, map[int32]string{}
			for _, m := range constants.FindAllStringSubmatch(body, -1) {
				n, _ := strconv.ParseInt(m[2], 10, 32) // digits
				t.names[int32(n)] = m[1]
			}
		}
		for _, m := range fields.FindAllStringSubmatch(body, -1) {
			id, _ := strconv.ParseInt(m[1], 10, 16) // digits
			key, millis := strings.CutSuffix(m[4], "_ms")
			t.fields = append(t.fields, idlField{
				idlType: c.named(m[3]), id: int16(id), label: m[4], key: cmp.Or(adminKeys[t.name+"."+m[4]], adminKeys[m[4]], key),
				required: m[2] == "required", millis: millis, instant: instants.MatchString(m[4]),
			})
		}
		for _, m := range methods.FindAllStringSubmatch(body, -1) {
			request := idlField{idlType: c.named(m[3]), id: 1, label: "request", key: "request"}
			c.methods[m[2]] = idlMethod{arguments: &idlType{wire: thrift.STRUCT, fields: []idlField{request}}, result: c.named(m[1])}
		}
	}
	return c
})

// named returns a type, which may be defined further on.
func (c idlContract) named(name string) *idlType {
	if elem, ok := strings.CutPrefix(name, "list<"); ok {
		return &idlType{wire: thrift.LIST, elem: c.named(strings.TrimSuffix(elem, ">"))}
	}
	if c.types[name] == nil {
		c.types[name] = &idlType{name: name, wire: thrift.STRUCT}
	}
	return c.types[name]
}
