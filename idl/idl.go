// Package idl holds the published Thrift contracts. The admin service is served from its text, without generated code.
package idl

import _ "embed" // for the contracts

// Admin is admin.thrift, and Shared the file that it includes.
var (
	//go:embed admin.thrift
	Admin string
	//go:embed shared.thrift
	Shared string
)
