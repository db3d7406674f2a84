// Package tablefs lists and opens the files of a table, on a local disk or in an object store. [FS] chooses by the locator.
//
// A path that is a pipe or a device is refused, not waited for. In an object store, the newest version takes one small listing
// and mostly one or two reads. Two things save requests there: a [Cache] of metadata files, and [WithOneListing].
package tablefs
