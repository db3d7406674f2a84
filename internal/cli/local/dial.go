package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/localuser"
)

// serviceUser is the account of the systemd units.
const serviceUser = "lancemaster"

// MayServe reports whether a master of this user is called without having been named.
func MayServe(uid int) bool {
	if localuser.Own(uid) {
		return true
	}
	account, err := user.Lookup(serviceUser)
	return err == nil && account.Uid == strconv.Itoa(uid)
}

// DialUnnamed connects to a master that the user has not named: the one at the default address, or one whose address is
// in a journal. Any user can listen there, and would get the requests and the token.
func DialUnnamed(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: client.DialTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	// A port without a known owner is forwarded from a container or a virtual machine.
	if stranger, ok := errors.AsType[*localuser.StrangerError](localuser.Trust(MayServe).CheckServer(conn)); ok {
		_ = conn.Close() // nothing was sent
		return nil, &net.OpError{Op: "dial", Net: network, Err: fmt.Errorf("%w, so it is called only if --addr names it", stranger)}
	}
	return conn, nil
}

// Listens reports whether DialUnnamed finds anything at an address. It saves the client's retries where there is no master.
func Listens(ctx context.Context, address string) bool {
	conn, err := dialAddress(ctx, address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err == nil
}

// isAnotherUsers reports whether root or the service's account listens at an address, and is not this user.
func isAnotherUsers(ctx context.Context, address string) bool {
	conn, err := dialAddress(ctx, address)
	if err != nil {
		return false
	}
	defer conn.Close()
	uid, err := localuser.ServerOwner(conn)
	return err == nil && uid != os.Geteuid()
}

func dialAddress(ctx context.Context, address string) (net.Conn, error) {
	if socket, is := strings.CutPrefix(address, "unix:"); is {
		return DialUnnamed(ctx, "unix", socket)
	}
	return DialUnnamed(ctx, "tcp", address)
}
