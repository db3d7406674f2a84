// Package learn turns the queries that an application was seen to send into what a rule keeps of them, and says which of them
// use an index. It calls no master and prints nothing.
package learn
