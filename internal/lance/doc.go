// Package lance reads what a master must know of a Lance table, and finds the tables below a folder. Its only write is
// [Reader.Create], with which a worker adds a manifest.
//
// The latest version, the fields, the indexes and the fragments are all in the newest manifest under _versions/. Beside
// manifests it reads only metadata: tags and branches, the end of an index file for a definition that the manifest lacks,
// and the small table in which a directory namespace registers its names. It reads no rows of a user's table.
//
// # What it promises
//
//   - One snapshot. A [Dataset] comes from exactly one manifest, which is opened once. A version that is committed
//     meanwhile is not seen. If the chosen version is cleaned up before it is opened, the reader lists again, a bounded
//     number of times.
//   - No guess. A file that is not wholly understood is refused with an [*Error]. Its [Code] says what kind of failure
//     it is; its text names the file and what is wrong with it. An absent dataset is told apart from one that could not
//     be read.
//   - Bounded work on hostile input. Manifests are read through a small window. So memory depends on the schema and the
//     index list, which have limits of their own, and not on the file. Every length is checked against the rest of the
//     file before memory is allocated for it. A path that is a pipe or a device is refused, not waited for.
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
//
// Where the bytes come from is behind [Source]. [Reader] chooses one by the locator: a local disk, Amazon S3, Google Cloud
// Storage or Azure Blob Storage. In an object store, the newest version takes one small listing and mostly one or two reads.
//
// # Beyond the newest version
//
// To keep maintenance from doing harm, [Reader] also reads older manifests, in outline: who wrote a table, what its
// clones, branches and open handles need, what a cleanup would remove, and which files are missing. That takes memory for
// each file.
package lance
