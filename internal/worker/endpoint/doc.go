// Package endpoint is the side of a backend that masters speak with. It serves BackendService and HeartbeatService on
// two ports, makes the checks that every backend must make, and reports outcomes. A Behaviour decides what becomes of a
// dispatch that has passed the checks.
//
// To masters it behaves like the existing backends. It refuses work before the first heartbeat, for another process and
// after the deadline. It keeps the first cluster id and the first token it hears, and refuses others. It wants a higher
// epoch when the master's address changes. It runs a repeated invocation once. It persists nothing.
//
// Its calls to a master share connections for a few seconds; see connections.go.
package endpoint
