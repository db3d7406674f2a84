// Package cli declares the commands: each reads its flags and arguments, and makes one call to a master or to a flow.
//
// The packages below it, from the ground up:
//
//   - exit: exit statuses, and the errors that choose them
//   - repeats: what a flag means that is given twice
//   - output: text and JSON, progress, questions
//   - local: the master of a folder, its journal and its worker
//   - flow: what takes more than one call, such as run and reclaim; it prints nothing
//   - view: results as pages for people
//
// What scripts may count on:
//
//   - A result is on stdout. With -o json it is what the API or the flow answers; text is for people and may change.
//   - Progress and failures are on stderr. A failure is "lancemaster: CODE: what happened", where the code may be missing.
//     If something can be done about it, a line "next: what to do" follows.
//   - The exit statuses never change.
package cli
