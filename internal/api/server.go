package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/bodies"
	"github.com/lancemaster/lancemaster/internal/api/lenient"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
	"github.com/lancemaster/lancemaster/internal/leader/holds"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep"
	"github.com/lancemaster/lancemaster/internal/leader/webhook"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
)

// Prefix begins the paths of all calls.
const Prefix = "/api/v1"

// MaxBody bounds a request: a schema contract, the options of a catalog, or query vectors.
const MaxBody = bodies.MaxBytes

// Journal proposes commands. The error is a *refuse.Refusal (nothing was applied), wraps job.ErrNotAppended (nothing ever
// will be), or is ambiguous.
type Journal interface {
	Propose(ctx context.Context, c job.Command) (job.Answer, error)
}

// Leadership finds the leader.
type Leadership interface {
	// WaitLeader returns who leads: empty for this node, which then also serves.
	WaitLeader(ctx context.Context) (nodeID string, err error)
	// ReadBarrier returns once the state holds everything that was acknowledged before the call.
	ReadBarrier(ctx context.Context) error
}

// Membership is the cluster's, as package members has it.
type Membership interface {
	Overview(ctx context.Context) (members.Overview, error)
	AddMember(ctx context.Context, actor, nodeID, address string) (members.MemberStatus, error)
	ReplaceMember(ctx context.Context, actor, nodeID, address string) (members.MemberStatus, error)
	RemoveMember(ctx context.Context, actor, nodeID string) error
	TransferLeader(ctx context.Context, actor, nodeID string) (newLeader string, err error)
}

// Config is what the API stands on.
type Config struct {
	State      *fsm.Machine
	Journal    Journal
	Leadership Leadership
	Cluster    Membership
	Auth       *auth.Authenticator

	Submit       func(ctx context.Context, s intake.Submission) (intake.SubmissionOutcome, error)
	Retry        func(ctx context.Context, actor string, access authz.Access, requestID string, old *job.Record) (intake.SubmissionOutcome, error)
	ForceRelease func(ctx context.Context, actor string, id job.ID, expected *job.Revision, note string) (*job.Record, error)
	Explain      func(rec *job.Record) []explain.Reason
	Open         tables.Opener
	Writes       func(context.Context, job.Target, *lance.Dataset) (inspect.Writes, error)
	Find         tables.Finder
	List         func(ctx context.Context, below job.Target, effort discover.Effort) ([]tables.Found, error)
	TryCatalog   func(context.Context, *catalog.Catalog) (remark string, err error) // nil: no store is asked
	// CompleteCatalog checks one that is about to be stored, and adds what its kind lets users leave out.
	CompleteCatalog func(ctx context.Context, c *catalog.Catalog) error
	Upkeep          *upkeep.Service
	Holds           *holds.Service
	HoldFiles       func(job.ID) hold.List // that a job waits for; nil: none is known
	Scopes          func(ctx context.Context, tables string) (_ []hold.Scope, exists bool, _ error)
	Pins            func(ctx context.Context, table job.Target, now time.Time) ([]pins.Pin, error)
	Webhook         func() webhook.Fault
	Heartbeats      func(id job.BackendID) (backends.Status, bool)
	AskBackend      func(id job.BackendID) // for a heartbeat at once
	Node            func() Node
	// Snapshot makes a snapshot of the state and returns it with its size.
	Snapshot func(ctx context.Context) (io.ReadCloser, int64, error)
	// Leader reaches other masters over the masters' own connections: http://NODE/path.
	Leader http.RoundTripper
	// Ready says whether this node leads and serves, Standby whether it follows and keeps up; and why not.
	Ready, Standby func() (ok bool, reason string)
	WhoLeads       func() (Leader, bool)
	Metrics        http.Handler
	// Stopping is closed when waiting calls should answer with what they have.
	Stopping <-chan struct{}

	Now    func() time.Time
	Logger *slog.Logger
}

// Server serves the API.
type Server struct {
	cfg Config
	mux *http.ServeMux
	api huma.API
	// bodies bounds the memory of the requests in flight.
	bodies *bodies.Budget
	// walking has the turns of the calls that walk.
	walking *semaphore.Weighted
	// calls counts the calls that were served here.
	calls *prometheus.CounterVec
	// outer refuses changes that a page of another site has a browser make.
	outer http.Handler
	// changingRules is held from the last check of a change of rules until it is applied.
	changingRules *semaphore.Weighted
	refusedWorker atomic.Pointer[refusedWorker]
	backedUp      atomic.Int64 // when the role backup last got a snapshot, in seconds since 1970
}

// New makes the API.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, mux: http.NewServeMux(), calls: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "lancemaster_api_calls_total",
		Help: "API calls that this master has served. The result is ok or an error code.",
	}, []string{"operation", "result"})}
	s.walking = semaphore.NewWeighted(maxWalks)
	s.bodies = bodies.NewBudget()
	s.changingRules = semaphore.NewWeighted(1)
	s.api = humago.New(s.mux, document())
	s.registerJobs()
	s.registerEvents()
	s.registerCatalogs()
	s.registerUpkeep()
	s.registerObservations()
	s.registerNotices()
	s.registerHolds()
	s.registerPins()
	s.registerBackends()
	s.registerSettings()
	s.registerTokens()
	s.registerCaller()
	s.registerCluster()
	s.registerHealth()
	s.mux.HandleFunc(Prefix+"/", func(w http.ResponseWriter, r *http.Request) {
		writeProblem(w, problem(refuse.CodeNotFound, fmt.Sprintf("there is no call %s %.200q", r.Method, r.URL.Path), "see "+Prefix+"/openapi.json"))
	})
	own := http.NewCrossOriginProtection()
	own.SetDenyHandler(http.HandlerFunc(s.foreign))
	s.outer = own.Handler(s.mux)
	return s
}

// ServeHTTP serves a caller's request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.Header.Del(callerHeader) // only another master may say who calls
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	// Reads cost something too, and the library refuses changes alone.
	if from := r.Header.Get("Sec-Fetch-Site"); strings.HasPrefix(r.URL.Path, Prefix) && (from == "cross-site" || from == "same-site") {
		s.foreign(w, r)
		return
	}
	if strings.HasPrefix(r.URL.Path, Prefix+"/openapi") {
		if _, err := s.authenticate(r, operation{role: authz.RoleRead, scoped: true}); err != nil {
			writeProblem(w, s.problem(operation{id: "openapi"}, err))
			return
		}
	}
	s.outer.ServeHTTP(w, r)
}

// foreign refuses what a page of another site has a browser send.
func (s *Server) foreign(w http.ResponseWriter, _ *http.Request) {
	writeProblem(w, problem(refuse.CodePermission, "a page of another site had a browser send this; nothing was changed", "use the command line"))
}

// Peer serves the requests that other masters pass on.
func (s *Server) Peer() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), passedOnKey{}, true)))
	})
}

// unmarshal reads a request and refuses invalid UTF-8. Go's decoder would replace it, and the name would be another
// than was asked for.
func unmarshal(data []byte, v any) error {
	if err := json.Unmarshal(data, v); err != nil {
		return err
	}
	if !bytes.ContainsRune(data, utf8.RuneError) && !bytes.Contains(data, []byte(`\u`)) {
		return nil // the first also finds invalid bytes, so nothing can have been replaced
	}
	read, err := json.Marshal(v)
	if !utf8.Valid(data) || err != nil || bytes.ContainsRune(read, utf8.RuneError) || bytes.Contains(read, []byte(`\ufffd`)) {
		return errors.New("it has text that is not valid UTF-8")
	}
	return nil
}

// document describes the API as a whole.
func document() huma.Config {
	format := huma.Format{
		Marshal: func(w io.Writer, v any) error { return json.NewEncoder(w).Encode(v) }, Unmarshal: unmarshal,
	}
	schemas := huma.NewMapRegistry("#/components/schemas/", schemaName)
	schemas.RegisterTypeAlias(reflect.TypeFor[reason.Remark](), reflect.TypeFor[reason.Notice]())
	schemas.RegisterTypeAlias(reflect.TypeFor[planner.Task](), reflect.TypeFor[planner.TaskJSON]())
	schemas.RegisterTypeAlias(reflect.TypeFor[report.PlannedJob](), reflect.TypeFor[report.PlannedJobJSON]())
	return huma.Config{
		OpenAPI: &huma.OpenAPI{
			OpenAPI: "3.1.0",
			Info:    &huma.Info{Title: "lancemaster", Version: "1"},
			Components: &huma.Components{
				Schemas:         schemas,
				SecuritySchemes: map[string]*huma.SecurityScheme{"token": {Type: "http", Scheme: "bearer"}},
			},
			Security: []map[string][]string{{"token": {}}, {}},
		},
		OpenAPIPath:                  Prefix + "/openapi",
		Formats:                      map[string]huma.Format{"application/json": format, "json": format}, // json: also of problems
		DefaultFormat:                "application/json",
		RejectUnknownQueryParameters: true,
	}
}

// The library's own errors get the same form as all others.
func init() {
	huma.NewError = func(status int, message string, errs ...error) huma.StatusError {
		if bad, ok := errors.AsType[*lenient.Error](errors.Join(errs...)); ok {
			return misspelled(fmt.Errorf("body%.200s: %w", bad.Path, bad.Err))
		}
		if refusal, ok := refuse.As(errors.Join(errs...)); ok { // of package bodies
			return refused(refusal)
		}
		p := problem(refuse.CodeInvalid, message, "correct the request and send it again")
		p.Status, p.Title = status, http.StatusText(status)
		for i, err := range errs {
			var detail *huma.ErrorDetail
			if i == 0 && errors.As(err, &detail) { // the first is enough to act on; its value may be a secret
				p.Detail = detail.Location + ": " + detail.Message
				// Without validation, the library does not tell a body that is no JSON from one of a wrong form.
				if body, raw := detail.Value.(string); raw && detail.Location == "body" && status == http.StatusUnprocessableEntity && !json.Valid([]byte(body)) {
					p.Status, p.Title = http.StatusBadRequest, http.StatusText(http.StatusBadRequest)
				}
			}
		}
		return p
	}
}
