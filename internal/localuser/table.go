package localuser

import "net/netip"

// socket is a row of the kernel's table of TCP sockets. The remote port of a listener is 0.
type socket struct {
	local, remote netip.AddrPort
	uid           int
}

// ownerIn finds the socket with these addresses. Without a remote address it finds the listener that takes connections
// to the local one, as the kernel does: one on that very address goes before one on all.
func ownerIn(table []socket, local, remote netip.AddrPort) (uid int, err error) {
	err = errGone
	for _, s := range table {
		switch {
		case s.local.Port() != local.Port() || s.remote.Port() != remote.Port():
		case s.local == local && (!remote.IsValid() || s.remote == remote):
			return s.uid, nil
		case !remote.IsValid() && s.local.Addr().IsUnspecified() && (err != nil || Own(uid)): // of two, the stranger counts
			uid, err = s.uid, nil
		}
	}
	return uid, err
}
