// Package localuser keeps the other users of a machine away from connections that have no TLS. Every user can reach a
// loopback port, and can listen on one that is free. But the kernel knows who owns the other end of such a connection,
// so there is no key that could be lost, or be sent to the wrong listener.
package localuser

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/user"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/time/rate"
)

// Trust reports whether a user may be at the other end of a connection. A nil Trust checks nothing.
type Trust func(uid int) bool

// Own trusts the user of this process, and root, who could take that user's place anyway.
func Own(uid int) bool { return uid == 0 || uid == os.Geteuid() }

// StrangerError names the user at the other end of a connection, who is not trusted.
type StrangerError struct{ UID int }

func (e *StrangerError) Error() string {
	name := strconv.Itoa(e.UID)
	if known, err := user.LookupId(name); err == nil {
		name = known.Username
	}
	return "the other end belongs to another user of this machine, " + name
}

// CheckCaller refuses an accepted connection, unless a trusted user has opened it.
func (t Trust) CheckCaller(conn net.Conn) error { return t.check(conn, false) }

// CheckServer refuses a dialled connection within this machine, unless a trusted user listens.
func (t Trust) CheckServer(conn net.Conn) error {
	if !Local(conn.RemoteAddr()) {
		return nil
	}
	return t.check(conn, true)
}

func (t Trust) check(conn net.Conn, dialled bool) error {
	if t == nil {
		return nil
	}
	uid, err := ownerOfPeer(conn, dialled)
	if err == nil && !t(uid) {
		return &StrangerError{UID: uid}
	}
	return err
}

// ServerOwner returns the user who listens at the other end of a dialled connection.
func ServerOwner(conn net.Conn) (uid int, _ error) { return ownerOfPeer(conn, true) }

// Dialer returns a function that connects, and applies CheckServer before anything is sent.
func (t Trust) Dialer(d *net.Dialer) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := d.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if err := t.CheckServer(conn); err != nil {
			_ = conn.Close() // nothing was sent
			return nil, &net.OpError{Op: "dial", Net: network, Addr: conn.RemoteAddr(), Err: err}
		}
		return conn, nil
	}
}

// Guard makes a listener on loopback close the connections that CheckCaller refuses. It logs them, at most once a
// minute, with the next step. A listener that other machines can reach is returned as it is.
func (t Trust) Guard(l net.Listener, log *slog.Logger, next string) net.Listener {
	if t == nil || !Local(l.Addr()) {
		return l
	}
	seldom := &rate.Sometimes{Interval: time.Minute}
	return filter{l, func(conn net.Conn) bool {
		err := t.CheckCaller(conn)
		if err != nil && !errors.Is(err, errGone) { // as after a probe of the port
			seldom.Do(func() {
				log.Warn("a connection was refused", "address", l.Addr().String(), "error", err.Error(), "next", next)
			})
		}
		return err == nil
	}}
}

// filter is a listener that closes some connections unread.
type filter struct {
	net.Listener
	admits func(net.Conn) bool
}

func (l filter) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || l.admits(conn) {
			return conn, err
		}
		_ = conn.Close() // nothing was read
	}
}

// Local reports whether only this machine can reach an address.
func Local(at net.Addr) bool {
	return at.Network() == "unix" || addressOf(at).Addr().IsLoopback()
}

// errGone says that no process of this machine has the other end of a connection.
var errGone = errors.New("the other end is closed, or is on another machine")

// ownerOfPeer returns the user who owns the other end of a connection.
func ownerOfPeer(conn net.Conn, dialled bool) (uid int, err error) {
	raw, err := socketOf(conn)
	if err != nil {
		return 0, err
	}
	failed := raw.Control(func(fd uintptr) {
		if conn.LocalAddr().Network() == "unix" {
			uid, err = unixPeer(int(fd))
			return
		}
		uid, err = tcpPeer(addressOf(conn.LocalAddr()), addressOf(conn.RemoteAddr()), dialled)
		// After a reset, the two addresses may already be those of somebody else's connection.
		if _, unconnected := syscall.Getpeername(int(fd)); unconnected != nil {
			err = errGone
		}
	})
	return uid, errors.Join(failed, err)
}

// socketOf finds the socket below TLS and other wrappers.
func socketOf(conn net.Conn) (syscall.RawConn, error) {
	switch c := conn.(type) {
	case syscall.Conn:
		return c.SyscallConn()
	case interface{ NetConn() net.Conn }:
		return socketOf(c.NetConn())
	}
	return nil, fmt.Errorf("a %T has no socket", conn)
}

func tcpPeer(local, remote netip.AddrPort, dialled bool) (uid int, err error) {
	uid, err = socketOwner(remote, local)
	if dialled && errors.Is(err, errGone) { // until it is accepted, it is the listener's
		uid, err = socketOwner(remote, netip.AddrPort{})
	}
	switch {
	case err == nil:
		return uid, nil
	case inThisProcess(local, remote, dialled): // so that run works in a sandbox whose kernel does not tell
		return os.Geteuid(), nil
	case errors.Is(err, errGone):
		return 0, err
	}
	return 0, fmt.Errorf("this system does not tell which user is at the other end: %w", err)
}

// addressOf returns a TCP address, and IPv4 as such. It is zero for any other.
func addressOf(at net.Addr) netip.AddrPort {
	tcp, _ := at.(*net.TCPAddr)
	return unmapped(tcp.AddrPort().Addr(), tcp.AddrPort().Port())
}

func unmapped(ip netip.Addr, port uint16) netip.AddrPort { return netip.AddrPortFrom(ip.Unmap(), port) }
