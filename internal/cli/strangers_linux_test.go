package cli

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/localuser"
	"github.com/lancemaster/lancemaster/internal/test/otheruser"
)

func TestAnotherUsersListenerIsNoMasterUnlessItIsNamed(t *testing.T) {
	address := otheruser.Listen(t, 54321).Addr().String()
	if local.Listens(t.Context(), address) || !local.Listens(t.Context(), otheruser.Listen(t, 0).Addr().String()) {
		t.Error("commands look for a master there, or not at their own user's")
	}
	a := newCLI(Streams{Out: &screen{}, Err: &screen{}}, []string{"LANCEMASTER_TOKEN=lm_secret"})
	a.root()
	a.addr = address // as if it were the default
	c, err := a.connect()
	ok(t, err)
	defer c.Close()
	if _, err := c.Rules(t.Context()); err == nil || !strings.Contains(err.Error(), "another user of this machine, 54321, so it is called only if --addr names it") {
		t.Errorf("a call: %v", err)
	}
	ok(t, a.access.flags.Set("addr", address))
	if cfg, err := a.connection(); err != nil || cfg.Dial != nil {
		t.Errorf("once it is named, it is still checked: %v", err)
	}
}

func TestAWorkerServesOnlyTheUserWhoFirstGotItsToken(t *testing.T) {
	const first, later = 54321, 54322
	for name, c := range map[string]struct {
		token         string
		named, serves bool
	}{"a token": {"lm_secret", true, true}, "no token": {"", true, false}, "the default address": {"lm_secret", false, false}} {
		caller := &workerCaller{cfg: client.Config{Token: c.token}}
		masters := caller.trustMasters(c.named)
		registersWith := func(l net.Listener) bool {
			conn, err := caller.cfg.Dial(t.Context(), "tcp", l.Addr().String())
			if _, refused := errors.AsType[*localuser.StrangerError](err); refused {
				return false
			}
			ok(t, err)
			return conn.Close() == nil
		}
		if registersWith(otheruser.Listen(t, first)) != c.serves || masters(first) != c.serves {
			t.Errorf("with %s, it must serve the first user: %t", name, c.serves)
		}
		if registersWith(otheruser.Listen(t, later)) || masters(later) || !masters(0) {
			t.Errorf("with %s, it serves a later user, or not root", name)
		}
	}
}
