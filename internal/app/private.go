package app

import (
	"context"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
)

// ListenPrivately listens on a loopback address for this process alone. The master and the worker of one command ask nobody
// who they are, so any other user of the machine could act through them, with that command's rights.
func ListenPrivately(ctx context.Context, address string) (net.Listener, error) {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp4", address)
	if err != nil {
		return nil, err
	}
	if _, err := os.ReadDir(descriptors); err != nil { // as without /proc
		return l, nil //nolint:nilerr // it cannot tell who calls
	}
	return privateListener{l}, nil
}

const descriptors, usualDescriptors = "/dev/fd", 64

type privateListener struct{ net.Listener }

func (l privateListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || isOwn(conn) {
			return conn, err
		}
		_ = conn.Close() // nothing was read
	}
}

// isOwn reports whether this process has the other end of a connection.
func isOwn(conn net.Conn) bool {
	local, remote := conn.LocalAddr().String(), conn.RemoteAddr().String()
	isOtherEnd := func(fd int) bool {
		return spelled(syscall.Getsockname(fd)) == remote && spelled(syscall.Getpeername(fd)) == local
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

func spelled(address syscall.Sockaddr, err error) string {
	if at, ok := address.(*syscall.SockaddrInet4); ok && err == nil {
		return netip.AddrPortFrom(netip.AddrFrom4(at.Addr), uint16(at.Port)).String() //nolint:gosec // it is a port
	}
	return ""
}
