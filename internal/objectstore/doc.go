// Package objectstore reads and writes objects in Amazon S3, Google Cloud Storage and Azure Blob Storage. It knows nothing of
// tables. A [Client] connects to a [Bucket] by storage options, and by this machine's credentials for all that they leave open.
package objectstore
