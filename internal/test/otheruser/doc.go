// Package otheruser gives tests on Linux sockets that belong to other users.
package otheruser
