package watch

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Redirections are looked for often while an application starts, and then less and less.
const (
	shortestPoll = 100 * time.Millisecond
	longestPoll  = 2 * time.Second
)

const (
	keepStderr = "leave its stderr alone, as with gunicorn without --capture-output, and redirect that of lancemaster learn instead"

	unseenWarning = "lancemaster: warning: a process of the application has redirected its stderr, so its queries are not learned. " +
		"Its plan log was turned off, to keep filter values out of its log. To learn them, " + keepStderr
)

// leak is a process that logs plans to another place than our stream.
type leak struct {
	pid     int
	program string
	target  string
}

func (l leak) warning() string {
	return fmt.Sprintf("lancemaster: warning: %s (pid %d) has redirected its stderr, so its queries are not learned, and their plans go to %s "+
		"with all filter values. Stop the application, and delete that log. Then %s",
		safetext.WithoutControls(l.program), l.pid, safetext.WithoutControls(l.target), keepStderr)
}

// warnOfRedirections warns once of processes whose plans are turned off, and once of one whose plans leak. The function that it
// returns looks a last time, which finds a daemon that has just detached itself.
func (g *guard) warnOfRedirections(stderr io.Writer) (stop func()) {
	finder := newLeakFinder(g)
	var hasWarned, hasLeaked bool
	look := func() {
		if !hasWarned && g.hasActed() {
			hasWarned = true
			fmt.Fprintln(stderr, unseenWarning)
		}
		if hasLeaked {
			return
		}
		if found := finder.find(); found != nil {
			hasLeaked = true
			fmt.Fprintln(stderr, found.warning())
		}
	}
	stopping := make(chan struct{})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for began := time.Now(); !isClosed(stopping); {
			select {
			case <-stopping:
			case <-time.After(min(shortestPoll+time.Since(began)/50, longestPoll)):
				look()
			}
		}
		look()
	}()
	return func() {
		close(stopping)
		<-stopped
	}
}

// lockedWriter lets the warnings share a stderr with the application's log.
type lockedWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *lockedWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(p)
}
