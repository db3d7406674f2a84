package localuser

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"
)

func unixPeer(fd int) (uid int, _ error) {
	peer, err := unix.GetsockoptXucred(fd, unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(peer.Uid), nil
}

// socketOwner returns the owner of the TCP socket with these addresses, or without a remote one that of the listener.
func socketOwner(local, remote netip.AddrPort) (uid int, err error) {
	var list []byte
	for range 5 {
		list, err = unix.SysctlRaw("net.inet.tcp.pcblist_n") // what netstat shows
		if !errors.Is(err, unix.ENOMEM) {                    // else the table has grown meanwhile
			break
		}
	}
	if err != nil {
		return 0, err
	}
	return ownerIn(parsePCBs(list), local, remote)
}

// The list is a header and then records, each with its length and kind. A socket's xinpcb_n precedes its xsocket_n.
const (
	kindSocket, kindPCB = 0x01, 0x10
	// Offsets in xinpcb_n. An address has 16 bytes, of which IPv4 takes the last four.
	remotePortAt, localPortAt, versionAt, remoteAt, localAt, pcbEnd = 16, 18, 44, 48, 64, 80
	// Offsets in xsocket_n. The handle is 0 if there is no socket.
	handleAt, uidAt, socketEnd = 8, 64, 68
	flagIPv4                   = 1
)

func parsePCBs(list []byte) (table []socket) {
	var pcb []byte
	for len(list) >= 8 {
		size := int(binary.NativeEndian.Uint32(list))
		if size < 8 || size > len(list) {
			break
		}
		switch kind := binary.NativeEndian.Uint32(list[4:]); {
		case kind == kindPCB && size >= pcbEnd:
			pcb = list[:size]
		case kind == kindSocket && size >= socketEnd && pcb != nil && binary.NativeEndian.Uint64(list[handleAt:]) != 0:
			table = append(table, socket{
				local: pcbAddress(pcb, localAt, localPortAt), remote: pcbAddress(pcb, remoteAt, remotePortAt),
				uid: int(binary.NativeEndian.Uint32(list[uidAt:])),
			})
		}
		list = list[min((size+7)&^7, len(list)):]
	}
	return table
}

func pcbAddress(pcb []byte, ipAt, portAt int) netip.AddrPort {
	ip := netip.AddrFrom16([16]byte(pcb[ipAt:]))
	if pcb[versionAt]&flagIPv4 != 0 {
		ip = netip.AddrFrom4([4]byte(pcb[ipAt+12:]))
	}
	return unmapped(ip, binary.BigEndian.Uint16(pcb[portAt:]))
}
