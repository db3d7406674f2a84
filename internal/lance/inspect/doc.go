// Package inspect reads what a master must know of one table: its newest version, who has written it and how, and which of its
// files are missing or hold dead bytes. It reads no rows.
//
// A [lance.Dataset] comes from exactly one manifest, which is opened once. A version that is committed meanwhile is not seen. If
// the chosen version is cleaned up before it is opened, the [Reader] lists again, a bounded number of times.
package inspect
