// Package report says how tables are, and what maintenance has done and will do for them. It has the types that the API,
// the web UI, the command line and the webhook show, and puts them together from what is known of each [Table].
//
// It reads no table and keeps no state: package upkeep does that, and asks it.
package report
