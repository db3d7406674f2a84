// Package release tests that the data and the interfaces of earlier releases still work. Additions pass.
//
// Each folder in testdata is one release. record.sh writes it with that release's programs, and it never changes after.
// The script follows the newest release. Release 0.1.0 has a script of its own, and no HTTP requests:
//
//   - files.tar.gz: a data folder, a snapshot, a configuration, a rules file and tables
//   - state.jsonl: commands that read that state, with their JSON; the values must stay
//   - calls.jsonl: more commands; their exit status, JSON fields and types must stay
//   - requests.jsonl: the same for the HTTP routes that OpenAPI lacks: those of LanceDB, the pages and the probes
//   - interfaces.txt: commands, flags, metrics, Thrift fields, OpenAPI operations and schemas; from 0.3.0 on also
//     configuration keys and the Python module
//
// The tests with the build tag programs run the releases themselves: make releases.
package release
