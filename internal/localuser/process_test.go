package localuser_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/localuser"
)

func TestAPrivateListenerHearsOnlyItsOwnProcess(t *testing.T) {
	l := localuser.Private(listen(t, "tcp4", "127.0.0.1:0"))
	go greet(l)
	device := "/dev/tcp/" + strings.Replace(l.Addr().String(), ":", "/", 1)
	if heard, err := exec.CommandContext(t.Context(), "bash", "-c", `cat <"$0"`, device).Output(); err != nil || len(heard) > 0 {
		t.Errorf("another process heard %q, %v", heard, err)
	}
	if heard := hear(t, l); heard != "hello" {
		t.Errorf("its own process heard %q", heard)
	}
}
