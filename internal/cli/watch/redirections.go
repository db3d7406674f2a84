package watch

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// reportPoll is how often the hooks' report is looked at.
const reportPoll = 500 * time.Millisecond

const (
	unseenWarning = "lancemaster: warning: a process of the application has redirected its stderr, so its queries are not learned. " +
		"Its log gets no plans, since they contain filter values. To learn them, leave its stderr alone, as with gunicorn without " +
		"--capture-output, and redirect that of lancemaster learn instead"

	noHooksWarning = "lancemaster: warning: no query will be learned, since there is no folder for the hooks that switch the plan log on. " +
		"Let this user write its cache folder, or name one in XDG_CACHE_HOME"
)

// warnOfRedirections warns once of processes whose plans do not reach us. The function that it returns looks a last time.
func (g *guard) warnOfRedirections(stderr io.Writer) (stop func()) {
	if g.hooks == "" {
		fmt.Fprintln(stderr, noHooksWarning)
	}
	stopping := make(chan struct{})
	var looking sync.WaitGroup
	looking.Go(func() {
		for !g.hasActed() && !isClosed(stopping) {
			select {
			case <-stopping:
			case <-time.After(reportPoll):
			}
		}
		if g.hasActed() {
			fmt.Fprintln(stderr, unseenWarning)
		}
	})
	return func() {
		close(stopping)
		looking.Wait()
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
