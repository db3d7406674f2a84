// Package release tests that the data of every release opens whole, and that the interfaces of the previous one still work.
// Additions pass.
//
// Each folder in testdata is one release. record.sh writes it with that release's programs; release 0.1.0 has a script of its
// own. These files never change afterwards:
//
//   - files.tar.gz: a data folder, a snapshot, a configuration, a rules file and tables
//   - state.jsonl: commands that read that state, with their JSON; the values must stay
//
// Only the previous release has these:
//
//   - calls.jsonl: more commands; their exit status, JSON fields and types must stay
//   - requests.jsonl: the same for the HTTP routes that OpenAPI lacks: those of LanceDB, the pages and the probes
//   - interfaces.txt: commands, flags, metrics, Thrift fields, OpenAPI operations and schemas, configuration keys and the
//     Python module
//
// What the changelog removes is deleted from interfaces.txt, and listed in removed_test.go. The tests with the build tag programs
// run the previous release itself: make releases.
package release
