package cli

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
)

// pseudoTerminal opens a terminal of so many columns, and the end at which it is seen.
func pseudoTerminal(t *testing.T, columns uint16) (seen, terminal *os.File) {
	t.Helper()
	seen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	ok(t, err)
	t.Cleanup(func() { _ = seen.Close() })
	fd := int(seen.Fd())
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	ok(t, err)
	ok(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	ok(t, err)
	t.Cleanup(func() { _ = terminal.Close() })
	ok(t, unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: columns}))
	return seen, terminal
}

// On a real terminal, problems are coloured and a table fits.
func TestAtATerminal(t *testing.T) {
	seen, terminal := pseudoTerminal(t, 60)
	null, err := os.Open(os.DevNull)
	ok(t, err)
	defer null.Close()
	if !output.IsTerminal(terminal) || output.WidthOf(terminal) != 60 || output.IsTerminal(null) {
		t.Fatalf("terminal: %v, %d columns; %s: %v", output.IsTerminal(terminal), output.WidthOf(terminal), os.DevNull, output.IsTerminal(null))
	}
	s := newSession(t)
	s.master.Status = threeMasters()
	show := func(args ...string) string {
		status := Run(t.Context(), args, []string{"LANCEMASTER_ADDR=" + s.addr, "TERM=xterm"}, output.Streams{In: terminal, Out: terminal, Err: terminal})
		fmt.Fprint(terminal, "\x04") // marks the end of what the command wrote
		var out bytes.Buffer
		for b := make([]byte, 4096); !strings.HasSuffix(out.String(), "\x04"); {
			n, err := seen.Read(b)
			ok(t, err)
			out.Write(b[:n])
		}
		if status != exit.OK {
			t.Errorf("%q exits with %d: %s", args, status, &out)
		}
		return strings.ReplaceAll(strings.TrimSuffix(out.String(), "\x04"), "\r\n", "\n")
	}
	if out := show("cluster", "status"); !strings.Contains(out, "\x1b[31mFAIL\x1b[0m  no further voting member") {
		t.Errorf("%q", out)
	}
	out := show("settings", "list")
	if !strings.Contains(out, "…") {
		t.Errorf("nothing is cut:\n%s", out)
	}
	for line := range strings.Lines(out) {
		if len([]rune(strings.TrimSuffix(line, "\n"))) > 60 {
			t.Errorf("too wide: %s", line)
		}
	}
}
