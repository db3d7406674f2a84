package worker

import (
	"fmt"
	"net/http"
)

// Health serves /livez and /readyz, also before Start and during Stop. It asks for no credentials, and tells nothing but
// fixed phrases.
func (w *Worker) Health() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", answerOK)
	mux.HandleFunc("GET /readyz", func(out http.ResponseWriter, r *http.Request) {
		switch why := w.unready.Load(); {
		case w.stopping.Err() != nil:
			http.Error(out, "not ready: it stops", http.StatusServiceUnavailable)
		case why != nil:
			http.Error(out, "not ready: "+*why+"; see its log", http.StatusServiceUnavailable)
		default:
			answerOK(out, r)
		}
	})
	return mux
}

func answerOK(out http.ResponseWriter, _ *http.Request) {
	_, _ = fmt.Fprintln(out, "ok") // the client may be gone
}
