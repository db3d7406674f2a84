package localuser

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

func unixPeer(fd int) (uid int, _ error) {
	peer, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(peer.Uid), nil
}

// socketOwner returns the owner of the TCP socket with these addresses, or without a remote one that of the listener.
// A socket that no process holds has no inode. It counts as gone, since the kernel may then name root as its owner.
func socketOwner(local, remote netip.AddrPort) (uid int, _ error) {
	uid, err := ownerByNetlink(local, remote)
	if err == nil || errors.Is(err, errGone) && netlinkFindsTCP() {
		return uid, err
	}
	return ownerByProc(local, remote) // slower, but a sandbox may forbid netlink
}

// socketID, diagRequest and diagAnswer are the messages of sock_diag(7) for TCP.
type (
	socketID struct {
		LocalPort, RemotePort [2]byte
		Local, Remote         [16]byte
		Interface             uint32
		Cookie                uint64
	}
	diagRequest struct {
		Header                      unix.NlMsghdr
		Family, Protocol, Extras, _ uint8
		States                      uint32
		ID                          socketID
	}
	diagAnswer struct {
		Header                         unix.NlMsghdr
		Family, State, Timer, Retries  uint8
		ID                             socketID
		Expires, ReadQueue, WriteQueue uint32
		UID, Inode                     uint32
	}
)

const (
	loopbackInterface = 1
	anyCookie         = math.MaxUint64
)

func ownerByNetlink(local, remote netip.AddrPort) (uid int, _ error) {
	id := socketID{Interface: loopbackInterface, Cookie: anyCookie}
	binary.BigEndian.PutUint16(id.LocalPort[:], local.Port())
	binary.BigEndian.PutUint16(id.RemotePort[:], remote.Port())
	copy(id.Local[:], local.Addr().AsSlice())
	copy(id.Remote[:], remote.Addr().AsSlice())
	request := diagRequest{Family: unix.AF_INET, ID: id}
	if local.Addr().Is6() {
		request.Family = unix.AF_INET6
	}
	reply, err := diagnose(request, 0)
	if errors.Is(err, unix.ENOENT) {
		return 0, errGone
	}
	if err != nil {
		return 0, err
	}
	var found diagAnswer
	if _, err := binary.Decode(reply, binary.NativeEndian, &found); err != nil {
		return 0, err
	}
	if found.Inode == 0 || found.ID.RemotePort != id.RemotePort { // in place of a connection, the kernel finds a listener
		return 0, errGone
	}
	return int(found.UID), nil
}

// netlinkFindsTCP tells a socket that is gone from a kernel without the module tcp_diag, which has the same error.
var netlinkFindsTCP = sync.OnceValue(func() bool {
	_, err := diagnose(diagRequest{Family: unix.AF_INET}, unix.NLM_F_DUMP) // of no state, so the list is empty
	return err == nil
})

// diagnose sends a request about TCP sockets, and returns the first message of the answer.
func diagnose(request diagRequest, flags uint16) ([]byte, error) {
	request.Protocol = unix.IPPROTO_TCP
	request.Header = unix.NlMsghdr{Len: uint32(binary.Size(request)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST | flags} //nolint:gosec // 72 bytes
	message, err := binary.Append(nil, binary.NativeEndian, request)
	if err != nil {
		return nil, err
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd) //nolint:errcheck // nothing is lost
	// Once it is connected to the kernel, no process can send it an answer.
	if err := unix.Connect(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return nil, err
	}
	if _, err := unix.Write(fd, message); err != nil {
		return nil, err
	}
	reply := make([]byte, 1024)
	n, _, err := unix.Recvfrom(fd, reply, unix.MSG_DONTWAIT) // the kernel has answered during the write
	if err != nil {
		return nil, err
	}
	var head struct {
		Header unix.NlMsghdr
		Errno  int32 // negative
	}
	if _, err := binary.Decode(reply[:n], binary.NativeEndian, &head); err != nil {
		return nil, err
	}
	if head.Header.Type != unix.SOCK_DIAG_BY_FAMILY && head.Errno < 0 {
		return nil, unix.Errno(-head.Errno)
	}
	return reply[:n], nil
}

func ownerByProc(local, remote netip.AddrPort) (uid int, _ error) {
	self, err := procfs.NewFS("/proc/self") // systemd's ProcSubset hides /proc/net
	if err != nil {
		return 0, err
	}
	v4, err := self.NetTCP() //nolint:staticcheck // netlink was tried first
	if err != nil {
		return 0, err
	}
	v6, err := self.NetTCP6() //nolint:staticcheck // the same
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	var table []socket
	for _, row := range slices.Concat(v4, v6) {
		if row.Inode != 0 {
			table = append(table, socket{local: procAddress(row.LocalAddr, row.LocalPort), remote: procAddress(row.RemAddr, row.RemPort), uid: int(row.UID)})
		}
	}
	return ownerIn(table, local, remote)
}

func procAddress(ip net.IP, port uint64) netip.AddrPort {
	return addressOf(&net.TCPAddr{IP: ip, Port: int(port)})
}
