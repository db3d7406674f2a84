// Package auth finds out who calls, from an access token or a client certificate.
//
//   - A token that is given must be valid, and then it says who calls, whatever certificate came with it. Without a token
//     the certificate says it. Without either, only a listener on loopback lets a caller in, and by default
//     only the master's own user.
//   - A certificate names a caller only by a role of the API. A master's and a backend's
//     are refused: their keys lie on more machines than an operator's should.
//   - A token is 256 random bits, so nobody guesses one and a SHA-256 hash is enough to keep. Every kept hash is compared
//     at each call, in constant time.
//   - No token, and no part of one, is in an error, a log line or a metric.
//
// Tokens come from the cluster's registry and from a file of the node (NAME ROLE SHA256HEX). The file gives the first
// token, before there is a cluster to keep one.
package auth
