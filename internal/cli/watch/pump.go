package watch

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

const (
	// quiet is after how long without output nothing is held back any more.
	quiet = 100 * time.Millisecond

	// maxDrain is how long we read on after the application has ended, if its children keep writing.
	maxDrain = 200 * time.Millisecond
)

// pump reads until all writers have closed the log, and reports true. Or it gives up some time after the application has ended.
func pump(log *os.File, relay *planlog.Relay, ended <-chan struct{}) bool {
	fd := int(log.Fd())
	buffer := make([]byte, pipeSize)
	var endedAt time.Time
	for {
		if endedAt.IsZero() && isClosed(ended) {
			endedAt = time.Now()
		}
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(quiet.Milliseconds())) //nolint:gosec // An fd is small.
		if err != nil {
			continue // interrupted by a signal
		}
		if ready == 0 {
			relay.Pause()
			if !endedAt.IsZero() {
				return false
			}
			continue
		}
		n, err := unix.Read(fd, buffer)
		if errors.Is(err, unix.EINTR) || errors.Is(err, unix.EAGAIN) {
			continue
		}
		if n <= 0 {
			return true // a pseudo-terminal ends with an error
		}
		relay.Feed(buffer[:n])
		// The standby cannot tell the rest of a plan from other lines.
		if late := time.Since(endedAt); !endedAt.IsZero() && (late > maxDrain && relay.IsBetweenPlans() || late > 3*maxDrain) {
			return false
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
