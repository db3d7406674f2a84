// Package lance decodes the metadata of Lance tables: manifests, transactions, the ends of data and index files, and the
// registry of a directory namespace. It opens and lists nothing; its callers pass it bytes, or an open [Object].
//
// The latest version, the fields, the indexes and the fragments are all in the newest manifest under _versions/; see [Dataset].
// An [Outline] is what any manifest says of its commit and its files.
//
// The packages in this folder do the reading, each on top of those before it: tablefs has the files of a table, inspect reads
// one table, discover finds tables, and liveness says what a cleanup removes. tiers says what is merged.
//
// # What it promises
//
//   - No guess. A file that is not wholly understood is refused with an [*Error]. Its [Code] says what kind of failure
//     it is; its text names the file and what is wrong with it. An absent dataset is told apart from one that could not
//     be read.
//   - Bounded work on hostile input. Manifests are read through a small window. So memory depends on the schema and the
//     index list, which have limits of their own, and not on the file. Every length is checked against the rest of the
//     file before memory is allocated for it.
//
// # The format in short
//
// A manifest ends in sixteen bytes: the position of the manifest message
// (i64), the format's major and minor version (u16 each) and "LANC", all
// little-endian. At the position stand a u32 length and the protobuf message,
// which fills the file up to the footer. The index list is a second message,
// framed the same way, at the offset that the first one names.
//
// Versions are named in one of two schemes. V1 is the version in decimal. V2 is 2^64-1 minus the version in twenty
// digits, so that an object store lists the newest first. See [NamingScheme].
package lance
