// Package format1 reads the data directories and snapshots of release 0.1.0, and converts them to today's format. The
// format is frozen, and no other package knows it.
package format1
