// Package compat keeps the data and the programs of release 0.1.0 working: its data folders and snapshots, its Thrift
// admin service, and its command lines and output. It translates them to today's forms at the edge of the program. Only
// cli and app import it, and nothing below them knows the old forms.
//
// The old configuration keys are in config/former.go, because they are read and checked together with the others.
package compat
