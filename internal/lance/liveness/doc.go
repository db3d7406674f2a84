// Package liveness says what holds the files of a table, such as tags, branches, clones and open handles, and so what a cleanup
// would remove. That takes memory for each file.
package liveness
