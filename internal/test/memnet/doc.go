// Package memnet is a network in memory. Unlike sockets, it works in the virtual time of testing/synctest.
package memnet
