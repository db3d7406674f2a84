package httpserver

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"

	"github.com/lancemaster/lancemaster/internal/localuser"
)

type ownerCheckKey struct{}

// withOwnerCheck is the server's ConnContext. The kernel is asked once for a connection, and only if a request needs it.
func withOwnerCheck(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, ownerCheckKey{}, sync.OnceValue(func() error { return localuser.Trust(localuser.Own).CheckCaller(conn) }))
}

// CheckOwner refuses a request, unless this process's user or root has sent it to a Server.
func CheckOwner(r *http.Request) error {
	check, served := r.Context().Value(ownerCheckKey{}).(func() error)
	if !served {
		return errors.New("the request has no connection")
	}
	return check()
}
