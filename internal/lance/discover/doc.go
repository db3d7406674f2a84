// Package discover finds the tables below a folder, their names in directory namespaces, their clones and their backup copies.
package discover
