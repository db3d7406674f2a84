package otheruser

import (
	"errors"
	"net"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// Do calls open, whose sockets then belong to a user. It skips a test that is not run by root.
func Do(t testing.TB, uid int, open func() error) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can open sockets for other users")
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // so that the thread ends with the goroutine
		done <- errors.Join(unix.Setfsuid(uid), open())
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// Listen returns a user's listener on a free loopback port. It is closed when the test ends.
func Listen(t testing.TB, uid int) (l net.Listener) {
	t.Helper()
	Do(t, uid, func() (err error) {
		l, err = new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		return err
	})
	t.Cleanup(func() { _ = l.Close() })
	return l
}
