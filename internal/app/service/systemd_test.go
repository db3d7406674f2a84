package service

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/config"
)

// Once the service manager knows that the node stops, the end of a reload is not reported as ready.
func TestAReloadThatEndsLateIsNotReady(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = manager.Close() }()
	hear := func(patience time.Duration) string {
		t.Helper()
		said := make([]byte, 1<<10)
		if err := manager.SetReadDeadline(time.Now().Add(patience)); err != nil {
			t.Fatal(err)
		}
		n, err := manager.Read(said)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
		return string(said[:n])
	}
	t.Setenv("NOTIFY_SOCKET", socket)
	s := newSystemd(config.NewLogger(t.Output(), nil, "text"))
	s.Reloading(s.Stopping)
	for _, want := range []string{"RELOADING=1", "STOPPING=1"} {
		if got := hear(20 * time.Second); !strings.HasPrefix(got, want) {
			t.Errorf("said %q, want %q", got, want)
		}
	}
	if got := hear(10 * time.Millisecond); got != "" { // a datagram is there when its sender has sent it
		t.Errorf("said %q after that it stops", got)
	}
}
