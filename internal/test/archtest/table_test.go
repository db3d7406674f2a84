package archtest

// module is this repository's module path.
const module = "github.com/lancemaster/lancemaster"

// floors are the folders under internal/, from the ground up. A package uses packages of its own floor and of those
// below it, never one above. To add a package, put it into the folder that says what happens there.
var floors = [][]string{
	{"value", "smallfile", "localuser"}, // read what people type, and the small files that they name; tell local users apart
	{"job"},                             // the rules: records, transitions, settings, names; pure functions
	{"objectstore"},                     // the clients of S3, Google and Azure
	{"lance"},                           // reads tables
	{"thrift"},                          // the boundary with backends
	{"cluster"},                         // Raft and who belongs to it
	{"state"},                           // commands as bytes, the state file, applying the log
	{"leader"},                          // what only the leader does with jobs
	{"api"},                             // who may call, TLS, the client
	{"worker"},                          // runs jobs
	{"web"},                             // the pages for browsers
	{"cli", "app", "config", "metrics"},
	{"test"}, // clusters, oracles and faults; imported by tests alone
}

// rooms are the packages that have an order within their folder, each with those of that folder that it may import.
var rooms = map[string][]string{
	"lance/datafile": {},
	"lance/planlog":  {},
	"lance/tiers":    {},
	"lance":          {"lance/datafile"},
	"lance/rest":     {"lance"},
	"lance/tablefs":  {"lance"},
	"lance/holdfile": {"lance", "lance/tablefs"},
	"lance/inspect":  {"lance", "lance/datafile", "lance/tablefs"},
	"lance/pins":     {"lance", "lance/tablefs", "lance/holdfile", "lance/inspect"},
	"lance/discover": {"lance", "lance/datafile", "lance/tablefs", "lance/inspect"},
	"lance/liveness": {"lance", "lance/tablefs", "lance/inspect", "lance/discover"},
	"lance/health":   {"lance", "lance/inspect", "lance/liveness", "lance/tiers"},

	"lance/source":           {"lance", "lance/inspect", "lance/discover"},
	"lance/source/folder":    {"lance", "lance/discover", "lance/source"},
	"lance/source/namespace": {"lance", "lance/rest", "lance/tablefs", "lance/discover", "lance/source", "lance/source/folder"},

	"cli/watch":   {},
	"cli/exit":    {},
	"cli/learn":   {},
	"cli/repeats": {},
	"cli/output":  {"cli/exit"},
	"cli/inbox":   {},
	"cli/local":   {"cli/exit", "cli/inbox"},
	"cli/holder":  {"cli/exit", "cli/local"},
	"cli/flow":    {"cli/exit", "cli/inbox", "cli/learn", "cli/local"}, // it prints nothing
	"cli/view":    {"cli/exit", "cli/learn", "cli/local", "cli/output", "cli/flow"},
}

// decoders are the packages that only decode what they are given. They import nothing of systemAccess.
var decoders = []string{"lance", "lance/datafile", "lance/planlog"}

// systemAccess leads to files, processes or the network.
var systemAccess = []string{
	"os", "os/exec", "os/signal", "net", "net/http", "syscall", "path/filepath", "golang.org/x/sys/unix", module + "/internal/objectstore",
}

// cloudSDKs are for objectstore alone.
var cloudSDKs = []string{"github.com/aws/aws-sdk-go-v2/service", "github.com/Azure", "golang.org/x/oauth2/google"}

// mostFiles bounds the source files of a package, without its tests.
const mostFiles = 45

// deterministic are the folders that decide what each command does to the state. They may use no clock, randomness,
// goroutines or map order.
var deterministic = []string{"value", "job", "state"}

// generated are the folders that may import gen-go, the code made from idl/.
var generated = []string{"thrift", "worker", "test"}

// pinned are modules that were checked in exactly this version. docs/contributing/design.md gives the reasons; change it first.
var pinned = map[string]string{
	"github.com/apache/thrift":            "v0.25.0",
	"github.com/hashicorp/raft":           "v1.8.0",
	"github.com/hashicorp/raft-boltdb/v2": "v2.4.2",
	"go.etcd.io/bbolt":                    "v1.5.1",
}

// badNames say nothing of what a package is for.
var badNames = []string{"util", "utils", "common", "types", "models", "helpers"}
