package app_test

import (
	"io"
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/app"
)

func TestAPrivateListenerHearsOnlyItsOwnProcess(t *testing.T) {
	l, err := app.ListenPrivately(t.Context(), app.AnyPort)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = io.WriteString(conn, "hello")
			_ = conn.Close()
		}
	}()
	device := "/dev/tcp/" + strings.Replace(l.Addr().String(), ":", "/", 1)
	if heard, err := exec.CommandContext(t.Context(), "bash", "-c", `cat <"$0"`, device).Output(); err != nil || len(heard) > 0 {
		t.Errorf("another process heard %q, %v", heard, err)
	}
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if heard, err := io.ReadAll(conn); string(heard) != "hello" {
		t.Errorf("its own process heard %q, %v", heard, err)
	}
}
