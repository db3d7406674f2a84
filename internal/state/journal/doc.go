// Package journal turns commands and records into bytes and back.
//
// A record is the CBOR map of its Go type: the numbers of the fields are the tags on the types of package job. A
// command has three bytes before that, its format and its number in the table of commands.
//
// What it promises:
//
//   - A value has exactly one encoding, and nothing else is read. Decode encodes its result again and compares.
//   - An unknown format, field or command is an UnsupportedError: a newer build wrote it. The node must stop before it applies
//     it, and never skips it or guesses.
//   - Encode refuses what Decode would refuse. So the proposer gets the error, and no other node has to stop.
//
// Numbers are never reused. Files under testdata hold the bytes of every kind.
//
// A field or command of a higher feature level is written only after a journaled RaiseLevel, so a proposer uses
// EncodeAt. The build tag nextlevel makes a build that is one level ahead, to test upgrades with.
package journal
