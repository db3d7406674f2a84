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

const descriptors = "/dev/fd"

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
	open, _ := os.ReadDir(descriptors) // what it has read so far counts
	for _, entry := range open {
		fd, err := strconv.Atoi(entry.Name())
		if err != nil || spelled(syscall.Getsockname(fd)) != conn.RemoteAddr().String() {
			continue
		}
		if spelled(syscall.Getpeername(fd)) == conn.LocalAddr().String() {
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
