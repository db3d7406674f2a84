package localuser

import (
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
)

const descriptors, usualDescriptors = "/dev/fd", 64

// Private makes a listener on IPv4 loopback close all connections but those of this process.
func Private(l net.Listener) net.Listener {
	if _, err := os.ReadDir(descriptors); err != nil { // as without /proc
		return filter{l, func(conn net.Conn) bool { return Trust(Own).CheckCaller(conn) == nil }}
	}
	return filter{l, func(conn net.Conn) bool {
		return inThisProcess(addressOf(conn.LocalAddr()), addressOf(conn.RemoteAddr()), false)
	}}
}

// inThisProcess reports whether this process has the other end of an IPv4 connection, or the listener that was dialled.
func inThisProcess(local, remote netip.AddrPort, dialled bool) bool {
	isOtherEnd := func(fd int) bool {
		return remote.IsValid() && ipv4(syscall.Getsockname(fd)) == remote && (dialled || ipv4(syscall.Getpeername(fd)) == local)
	}
	for fd := range usualDescriptors { // to try them costs less than a listing
		if isOtherEnd(fd) {
			return true
		}
	}
	open, _ := os.ReadDir(descriptors) // what it has read so far counts
	for _, entry := range open {
		if fd, err := strconv.Atoi(entry.Name()); err == nil && isOtherEnd(fd) {
			return true
		}
	}
	return false
}

func ipv4(address syscall.Sockaddr, err error) netip.AddrPort {
	if at, ok := address.(*syscall.SockaddrInet4); ok && err == nil {
		return netip.AddrPortFrom(netip.AddrFrom4(at.Addr), uint16(at.Port)) //nolint:gosec // it is a port
	}
	return netip.AddrPort{}
}
