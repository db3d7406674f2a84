package watch

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// pipeSize is what one read takes, and what a pipe holds where that can be set.
const pipeSize = 1 << 20

// stream carries the application's stderr to us. It is a pseudo-terminal if ours is a terminal, so that colours and progress bars stay.
type stream struct {
	reader   *os.File
	writer   *os.File
	terminal *os.File // ours, or nil for a pipe
}

func openStream(stderr io.Writer) (*stream, error) {
	if ours := terminal(stderr); ours != nil {
		if reader, writer, err := openTerminal(); err == nil {
			s := &stream{reader: reader, writer: writer, terminal: ours}
			s.resize()
			return s, nil
		}
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	enlarge(writer)
	return &stream{reader: reader, writer: writer}, nil
}

// resize gives a pseudo-terminal the size of ours, and reports whether the stream is one.
func (s *stream) resize() bool {
	if s.terminal == nil {
		return false
	}
	size, err := unix.IoctlGetWinsize(int(s.terminal.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return true
	}
	if conn, err := s.reader.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { _ = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, size) })
	}
	return true
}

func (s *stream) close() {
	_ = s.reader.Close()
	_ = s.writer.Close()
}
