package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// byID is a Thrift struct by the numbers of its fields. It knows nothing of the contract, and so checks the codec.
type byID map[int16]any

func wireOf(v any) thrift.TType {
	return map[reflect.Kind]thrift.TType{
		reflect.Bool: thrift.BOOL, reflect.Int32: thrift.I32, reflect.Int: thrift.I64, reflect.String: thrift.STRING,
		reflect.Slice: thrift.LIST, reflect.Map: thrift.STRUCT,
	}[reflect.TypeOf(v).Kind()]
}

func (s byID) Write(ctx context.Context, p thrift.TProtocol) error { return writeAny(ctx, p, s) }

func writeAny(ctx context.Context, p thrift.TProtocol, v any) (err error) {
	switch v := v.(type) {
	case bool:
		return p.WriteBool(ctx, v)
	case int32:
		return p.WriteI32(ctx, v)
	case int:
		return p.WriteI64(ctx, int64(v))
	case string:
		return p.WriteString(ctx, v)
	case []any:
		err = p.WriteListBegin(ctx, wireOf(v[0]), len(v))
		for _, elem := range v {
			err = errors.Join(err, writeAny(ctx, p, elem))
		}
	case byID:
		for id, field := range v {
			err = errors.Join(err, p.WriteFieldBegin(ctx, "", wireOf(field), id), writeAny(ctx, p, field))
		}
		err = errors.Join(err, p.WriteFieldStop(ctx))
	}
	return err
}

func (s byID) Read(ctx context.Context, p thrift.TProtocol) error {
	for {
		_, wire, id, err := p.ReadFieldBegin(ctx)
		if err != nil || wire == thrift.STOP {
			return err
		}
		if s[id], err = readAny(ctx, p, wire); err != nil {
			return err
		}
	}
}

func readAny(ctx context.Context, p thrift.TProtocol, wire thrift.TType) (any, error) {
	switch wire {
	case thrift.BOOL:
		return p.ReadBool(ctx)
	case thrift.I32:
		return p.ReadI32(ctx)
	case thrift.I64:
		n, err := p.ReadI64(ctx)
		return int(n), err
	case thrift.STRING:
		return p.ReadString(ctx)
	case thrift.LIST:
		elem, size, err := p.ReadListBegin(ctx)
		list := make([]any, size)
		for i := 0; i < size && err == nil; i++ {
			list[i], err = readAny(ctx, p, elem)
		}
		return list, err
	}
	s := byID{}
	return s, s.Read(ctx, p)
}

func (s byID) at(ids ...int16) (v any) {
	for _, id := range ids {
		v = s[id]
		s, _ = v.(byID)
	}
	return v
}

func (s byID) with(more byID) byID {
	both := maps.Clone(s)
	maps.Copy(both, more)
	return both
}

// adminUnderTest is the service in front of a master in memory.
type adminUnderTest struct {
	*Admin
	t *testing.T
}

type keptInMemory struct{ *bytes.Reader }

func (keptInMemory) Close() error { return nil }

func startAdmin(t *testing.T, m *apitest.Master) adminUnderTest {
	t.Helper()
	server := api.New(m.Config)
	a, err := NewAdmin(AdminConfig{
		API: server, Registerer: prometheus.NewRegistry(), Logger: slog.New(slog.DiscardHandler),
		Keep: func(_ context.Context, fetch func(io.Writer) error) (AdminSnapshot, error) {
			var file bytes.Buffer
			err := fetch(&file)
			return AdminSnapshot{File: keptInMemory{bytes.NewReader(file.Bytes())}, Size: int64(file.Len())}, err
		},
	}, thriftnet.Config{Address: "127.0.0.1:0"})
	if err == nil {
		err = a.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Stop(context.Background()) })
	return adminUnderTest{a, t}
}

// try returns the result of a call: its answer as field 0, or its error as field 1.
func (a adminUnderTest) try(method string, request byID) (byID, error) {
	c, err := thriftnet.Dial(a.t.Context(), a.Addr().String(), thriftnet.ClientConfig{MaxMessage: 16 << 20})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	result := byID{}
	_, err = c.Call(a.t.Context(), method, byID{1: request}, result)
	return result, err
}

// refusal returns the code of a call's error, which is 0 for a success, and the error.
func (a adminUnderTest) refusal(method string, request byID) (refuse.Code, byID) {
	a.t.Helper()
	result, err := a.try(method, request)
	if err != nil {
		a.t.Fatalf("%s: %v", method, err)
	}
	code, _ := result.at(1, 1).(int32)
	refusal, _ := result[1].(byID)
	return refuse.Code(code), refusal
}

func (a adminUnderTest) must(method string, request byID) byID {
	a.t.Helper()
	result, err := a.try(method, request)
	answer, ok := result[0].(byID)
	if err != nil || !ok {
		a.t.Fatalf("%s: %v, %v", method, result, err)
	}
	return answer
}

// adminSubmit is a request for a scalar index. Its catalog is made by adminWithCatalog.
func adminSubmit(index string) byID {
	table, _ := filepath.Abs("../../testdata/lance/typed.lance")
	return byID{3: "local", 4: "demo", 5: "items", 6: "file://" + table, 7: index, 8: int32(1), 11: "btree", 12: "id"}
}

func adminWithCatalog(t *testing.T, m *apitest.Master) adminUnderTest {
	t.Helper()
	m.Must(t, job.PutCatalog{Header: job.Header{At: 1, Actor: "ada"}, Catalog: catalog.Catalog{Name: "local"}})
	return startAdmin(t, m)
}

// adminFollower is a master that forwards to a leader, or finds none.
type adminFollower struct {
	*apitest.Master
	leader *httptest.Server
}

func (f adminFollower) WaitLeader(context.Context) (string, error) {
	if f.leader == nil {
		return "", context.DeadlineExceeded
	}
	return "master-2", nil
}

func (f adminFollower) RoundTrip(r *http.Request) (*http.Response, error) {
	r.URL.Host = f.leader.Listener.Addr().String()
	return f.leader.Client().Transport.RoundTrip(r)
}

func adminAtFollower(t *testing.T, leader http.Handler) adminUnderTest {
	t.Helper()
	m := apitest.New(t)
	f := adminFollower{m, httptest.NewServer(leader)}
	t.Cleanup(f.leader.Close)
	m.Config.Leadership, m.Config.Leader = f, f
	return startAdmin(t, m)
}

func TestAdminRolesAreThoseOfTheFirstRelease(t *testing.T) {
	read, submit, operate, admin := authz.RoleRead, authz.RoleSubmit, authz.RoleOperate, authz.RoleAdmin
	none, name, id := byID{}, byID{2: "none"}, byID{2: 99}
	calls := map[string]struct {
		role    authz.Role
		request byID
	}{
		"status": {read, none}, "submit": {submit, adminSubmit("x")}, "getJob": {read, id}, "listJobs": {read, none}, "jobHistory": {read, id},
		"waitJob": {read, id}, "explainJob": {read, id}, "watchJobs": {read, none}, "inspectDataset": {read, name},
		"cancelJob": {operate, byID{2: 1}}, "releaseSlot": {operate, id}, "forceReleaseJob": {operate, id},
		"putCatalog": {operate, byID{2: "new", 6: 0}}, "getCatalog": {read, name}, "listCatalogs": {read, none}, "removeCatalog": {operate, name},
		"addBackend": {operate, byID{2: "127.0.0.1", 3: int32(1), 4: int32(2)}}, "listBackends": {read, none},
		"removeBackend": {operate, id}, "drainBackend": {operate, id}, "undrainBackend": {operate, id},
		"listSettings": {read, none}, "setSettings": {operate, byID{2: []any{byID{1: "dispatch.paused", 2: "true"}}}},
		"resetSettings": {operate, byID{2: []any{"dispatch.paused"}}}, "settingsHistory": {read, none},
		"clusterStatus": {read, none}, "addMember": {admin, byID{2: "m4", 3: "127.0.0.1:1"}}, "removeMember": {admin, name},
		"replaceMember": {admin, name}, "transferLeader": {admin, none}, "reopenCluster": {admin, none},
		"snapshotBegin": {admin, none}, "snapshotRead": {admin, name}, "snapshotEnd": {admin, name},
		"createToken": {admin, byID{2: "new", 3: "read"}}, "listTokens": {admin, none}, "revokeToken": {admin, name},
	}
	names := slices.Sorted(maps.Keys(calls))
	if len(names) != 37 || !slices.Equal(names, slices.Sorted(maps.Keys(adminContract().methods))) || len(adminMethods) != 37 {
		t.Fatalf("the contract has other methods than %v", names)
	}
	m := apitest.New(t)
	open, tokens := adminWithCatalog(t, m), map[authz.Role]string{}
	open.must("submit", adminSubmit("anothers"))
	for _, role := range []authz.Role{authz.RoleWorker, authz.RoleBackup, read, submit, operate, admin} {
		tokens[role] = adminText(open.must("createToken", byID{2: role.String(), 3: role.String()})[1])
	}
	m.Config.Auth = auth.New(auth.Config{Registry: m.Config.Auth.Tokens})
	for where, a := range map[string]adminUnderTest{"leader": startAdmin(t, m), "follower": adminAtFollower(t, api.New(m.Config).Peer())} {
		for method, c := range calls {
			if where == "follower" && method == "status" { // this follower has a state of its own, without the tokens
				continue
			}
			for _, token := range []string{auth.NewToken(), "two\nlines"} {
				if code, _ := a.refusal(method, c.request.with(byID{1: byID{1: token}})); code != refuse.CodeUnauthenticated {
					t.Errorf("%s at the %s with a wrong token: %s", method, where, code)
				}
			}
			for role, token := range tokens {
				code, why := a.refusal(method, c.request.with(byID{1: byID{1: token}}))
				if refused := code == refuse.CodePermission; refused == role.Includes(c.role) || code == refuse.CodeUnauthenticated || code == refuse.CodeInternal {
					t.Errorf("%s at the %s as %s: %s %v", method, where, role, code, why)
				}
			}
		}
	}
	guarded := startAdmin(t, m)
	for method := range calls {
		if code, _ := guarded.refusal(method, none); code != refuse.CodeUnauthenticated {
			t.Errorf("%s without a token: %s", method, code)
		}
	}
}

func TestAdminRefusesBadInput(t *testing.T) {
	a, good := adminWithCatalog(t, apitest.New(t)), adminSubmit("x")
	pair := byID{1: "metric", 2: "l2"}
	for _, c := range []struct {
		method  string
		request byID
		code    refuse.Code
		says    string
	}{
		{"getJob", byID{}, refuse.CodeInvalid, "job_id is missing"},
		{"getJob", byID{2: "1"}, refuse.CodeInvalid, "job_id is missing"}, // a field of another type is skipped
		{"getJob", byID{2: -1}, refuse.CodeInvalid, "id"},
		{"getCatalog", byID{2: "local/tables"}, refuse.CodeNotFound, `"local/tables"`},
		{"removeCatalog", byID{2: ".."}, refuse.CodeNotFound, ".."},
		{"removeCatalog", byID{2: "local", 1: byID{4: true}}, refuse.CodeInvalid, "stale"},
		{"submit", good.with(byID{8: int32(20002)}), refuse.CodeInvalid, "mutation"},
		{"submit", good.with(byID{11: ""}), refuse.CodeInvalid, "index_type is missing"},
		{"submit", good.with(byID{2: ""}), refuse.CodeInvalid, "request_id"},
		{"submit", good.with(byID{13: []any{pair, pair}}), refuse.CodeInvalid, "more than once"},
		{"submit", good.with(byID{14: 1 << 62}), refuse.CodeInvalid, "execute_deadline"},
		{"submit", good.with(byID{14: -1}), refuse.CodeInvalid, "deadline"},
		{"submit", good.with(byID{16: byID{1: 0}}), refuse.CodeInvalid, "dataset_version"},
		{"submit", good.with(byID{12: strings.Repeat("x", api.MaxBody)}), refuse.CodeInvalid, "too large"},
		{"listJobs", byID{2: []any{int32(9)}}, refuse.CodeInvalid, "unknown(9)"},
		{"listJobs", byID{7: "items"}, refuse.CodeInvalid, "DATABASE.TABLE"},
		{"listJobs", byID{7: "demo.items"}, refuse.CodeInvalid, "catalog"},
		{"listJobs", byID{12: int32(1001)}, refuse.CodeInvalid, "limit"},
		{"listJobs", byID{12: int32(0)}, refuse.CodeInvalid, "limit"},
		{"waitJob", byID{2: 1, 4: 60001}, refuse.CodeInvalid, "wait_ms"},
		{"watchJobs", byID{2: -1}, refuse.CodeInvalid, "negative"},
		{"watchJobs", byID{2: 1 << 40}, refuse.CodeInvalid, "has not happened"},
		{"watchJobs", byID{3: 99}, refuse.CodeNotFound, "no job 99"},
		{"putCatalog", byID{2: "c", 6: 0, 4: []any{byID{1: "region"}}}, refuse.CodeInvalid, "either a value or a ref"},
		{"putCatalog", byID{2: "c"}, refuse.CodeInvalid, "expected_revision is missing"},
		{"setSettings", byID{2: []any{byID{1: "no.such", 2: "1"}}}, refuse.CodeInvalid, "no.such"},
		{"resetSettings", byID{2: []any{"no.such"}}, refuse.CodeInvalid, "no.such"},
		{"snapshotRead", byID{2: "x", 4: int32(adminMaxChunk + 1)}, refuse.CodeInvalid, "limit"},
	} {
		if code, why := a.refusal(c.method, c.request); code != c.code || !strings.Contains(adminText(why[2]), c.says) {
			t.Errorf("%s: %s %.200q, want %s and %q", c.method, code, why[2], c.code, c.says)
		}
	}
	deep := byID{}
	for range 100 {
		deep = byID{99: deep}
	}
	for name, request := range map[string]byID{
		"no UTF-8": {3: "\xff"}, "a required field missing": {13: []any{byID{1: "key"}}}, "too deep": deep,
		"too long a list": {13: slices.Repeat([]any{pair}, adminMaxItems+1)}, "a list of another type": {13: []any{"metric"}},
		"too large": {3: strings.Repeat("x", adminMaxMessage)},
	} {
		if result, err := a.try("submit", good.with(request)); err == nil {
			t.Errorf("%s was read: %.200q", name, result.at(1, 2))
		}
	}
	if _, err := a.try("shutdown", byID{}); err == nil || !strings.Contains(err.Error(), "no such method") {
		t.Errorf("an unknown method: %v", err)
	}
	if jobs := a.must("listJobs", byID{77: "of a later contract", 10: -5, 11: 1 << 62})[1]; len(adminList(jobs)) != 0 {
		t.Errorf("bad input made jobs: %v", jobs)
	}
}

func TestAdminErrorsTellWhatStandsInTheWay(t *testing.T) {
	a := adminWithCatalog(t, apitest.New(t))
	a.must("submit", adminSubmit("x"))
	if code, why := a.refusal("submit", adminSubmit("x")); code != refuse.CodeFenceHeld || why[5] != 1 || why[3] == nil {
		t.Errorf("a locked index: %s %v", code, why)
	}
	if code, why := a.refusal("cancelJob", byID{2: 1, 3: 7}); code != refuse.CodeRevisionMismatch || why.at(6, 1) != 1 {
		t.Errorf("another revision: %s %v", code, why)
	}
	if got := adminCode(refuse.CodeReaderTooOld.String()); got != "INVALID" {
		t.Errorf("a later code is told as %s", got)
	}
}

// TestAdminAnswersLackNoField fills each field of the API's answers. None of the contract's may then be missing or zero.
func TestAdminAnswersLackNoField(t *testing.T) {
	for name, answer := range map[string]any{
		"TExplainJobResponse": &api.Explanation{}, "TJobHistoryResponse": &api.History{}, "TInspectDatasetResponse": &api.Table{},
		"TListCatalogsResponse": &api.Catalogs{}, "TListBackendsResponse": &api.Backends{}, "TListSettingsResponse": &api.Settings{},
		"TSettingsHistoryResponse": &api.SettingsHistory{}, "TClusterStatusResponse": &api.Cluster{}, "TReopenClusterResponse": &api.Node{},
		"TTransferLeaderResponse": &api.Transfer{}, "TCreateTokenResponse": &api.CreatedToken{},
	} {
		fillAll(reflect.ValueOf(answer).Elem())
		text, err := json.Marshal(answer)
		doc, unread := adminParse(text)
		w, got := &idlWriter{ctx: t.Context(), out: thrift.NewTBinaryProtocolConf(thrift.NewTMemoryBuffer(), nil)}, byID{}
		w.write(adminContract().types[name], doc)
		if err := errors.Join(err, unread, w.err, got.Read(t.Context(), w.out)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, path := range unfilled(name, adminContract().types[name], got) {
			// A late result has no reason, and a late refresh no second try.
			if !strings.HasSuffix(path, ".late_results.reason") && !strings.HasSuffix(path, ".late_refresh.next_retry_at_ms") {
				t.Errorf("%s is not told", path)
			}
		}
	}
}

func fillAll(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fillAll(v.Field(i))
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillAll(v.Elem())
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillAll(v.Index(0))
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.Int64:
		v.SetInt(int64(time.Second))
	case v.CanInt():
		v.SetInt(2)
	case v.CanUint():
		v.SetUint(2)
	}
}

func unfilled(path string, t *idlType, v any) (paths []string) {
	switch s, isStruct := v.(byID); {
	case v == nil || reflect.ValueOf(v).IsZero() || t.elem != nil && len(adminList(v)) == 0:
		return []string{path}
	case t.elem != nil:
		return unfilled(path, t.elem, adminList(v)[0])
	case isStruct:
		for _, f := range t.fields {
			paths = append(paths, unfilled(path+"."+f.label, f.idlType, s[f.id])...)
		}
	}
	return paths
}

func TestAdminGivesUpWithoutALeader(t *testing.T) {
	m := apitest.New(t)
	m.Config.Leadership, m.Config.Node = adminFollower{Master: m}, func() api.Node { return api.Node{LeaderAddress: "127.0.0.1:9"} }
	a := startAdmin(t, m)
	synctest.Test(t, func(t *testing.T) {
		began, c := time.Now(), a.newCall(t.Context(), adminDoc{})
		_, err := c.call("GET /jobs", nil)
		if why := c.failure("listJobs", err); why["code"] != "NOT_LEADER" || why["leader_address"] != "127.0.0.1:9" || time.Since(began) != adminPatience {
			t.Errorf("after %s: %v", time.Since(began), why)
		}
	})
}

func TestAdminNeverRepeatsAChange(t *testing.T) {
	m := apitest.New(t)
	direct, leader := adminWithCatalog(t, m), api.New(m.Config).Peer()
	for i, lose := range []func(http.ResponseWriter){
		func(http.ResponseWriter) {},
		func(w http.ResponseWriter) { _, _ = io.WriteString(w, "{"); _ = http.NewResponseController(w).Flush() },
	} {
		a := adminAtFollower(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			leader.ServeHTTP(httptest.NewRecorder(), r)
			lose(w)
			panic(http.ErrAbortHandler)
		}))
		// A second try would be refused for the lock of the first.
		if code, why := a.refusal("submit", adminSubmit(string(rune('a'+i)))); code != refuse.CodeOutcomeUnknown {
			t.Errorf("%s %v", code, why)
		}
	}
	if jobs := adminList(direct.must("listJobs", byID{})[1]); len(jobs) != 2 {
		t.Errorf("there are %d jobs", len(jobs))
	}
}

func TestAdminRebuildsWithTheDefaultsOfTheFirstRelease(t *testing.T) {
	for given, want := range map[string]adminDoc{"x": {"x": "dot", "metric": "l2", "num_bits": "8"}, "METRIC": {"METRIC": "dot", "num_bits": "8"}} {
		request := adminDoc{"mutation": "REPLACE", "index_type": "IVF_PQ", "properties": []any{adminDoc{"key": given, "value": "dot"}}}
		if err := adminSubmission(request); err != nil || !reflect.DeepEqual(request["properties"], want) {
			t.Errorf("%v, %v", request, err)
		}
	}
}

func TestAdminWatchMissesAndRepeatsNothing(t *testing.T) {
	m := apitest.New(t)
	leader := adminWithCatalog(t, m)
	from := leader.must("watchJobs", byID{})[2]
	for _, index := range []string{"a", "b", "c"} {
		leader.must("submit", adminSubmit(index))
	}
	leader.must("cancelJob", byID{2: 2})
	for where, a := range map[string]adminUnderTest{"leader": leader, "follower": adminAtFollower(t, api.New(m.Config).Peer())} {
		var batches [][]any
		for after := from; len(batches) < 3; {
			wait := 60000
			if len(batches) == 2 {
				wait = 1
			}
			answer, jobs := a.must("watchJobs", byID{2: after, 4: int32(3), 5: wait}), []any{}
			for _, e := range adminList(answer[1]) {
				jobs = append(jobs, byID{0: e}.at(0, 1))
			}
			batches, after = append(batches, jobs), answer[2]
		}
		if !reflect.DeepEqual(batches, [][]any{{1, 2, 3}, {2}, {}}) {
			t.Errorf("the %s tells of the jobs %v", where, batches)
		}
		if one := a.must("watchJobs", byID{2: from, 3: 2}); len(adminList(one[1])) != 2 || one.at(3, 4) != 1 {
			t.Errorf("the %s tells of one job: %v", where, one)
		}
	}
}

func TestAdminWaitsEndWithTheServer(t *testing.T) {
	for method, request := range map[string]byID{"waitJob": {2: 1, 4: 60000}, "watchJobs": {2: 1, 5: 60000}} {
		arrived := make(chan struct{})
		a := adminAtFollower(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			close(arrived)
			<-r.Context().Done()
		}))
		go func() { <-arrived; _ = a.Stop(context.Background()) }()
		if code, why := a.refusal(method, request); code != refuse.CodeUnavailable {
			t.Errorf("%s: %s %v", method, code, why)
		}
	}
}

func TestAdminSnapshotsAreBounded(t *testing.T) {
	a := startAdmin(t, apitest.New(t))
	id := a.must("snapshotBegin", byID{})[1]
	a.must("snapshotBegin", byID{})
	if code, _ := a.refusal("snapshotBegin", byID{}); code != refuse.CodeInUse {
		t.Errorf("a third snapshot: %s", code)
	}
	for offset, want := range map[int]string{2: "snap", 8: "ot", 1 << 60: ""} {
		if got := a.must("snapshotRead", byID{2: id, 3: offset, 4: int32(4)})[1]; got != want {
			t.Errorf("at %d: %q", offset, got)
		}
	}
	a.must("snapshotEnd", byID{2: id})
	if code, _ := a.refusal("snapshotRead", byID{2: id}); code != refuse.CodeNotFound {
		t.Errorf("after its end: %s", code)
	}
	a.must("snapshotBegin", byID{})

	synctest.Test(t, func(t *testing.T) {
		for pause, life := range map[time.Duration]time.Duration{2 * adminSnapshotIdle: 0, adminSnapshotIdle / 2: adminSnapshotLife} {
			var all adminSnapshots
			all.reserve("x")
			all.keep("x", AdminSnapshot{File: keptInMemory{bytes.NewReader(nil)}})
			began := time.Now()
			for err := error(nil); err == nil; _, err = all.read("x", 0, 1) {
				await.Pass(pause)
				synctest.Wait()
			}
			if took := time.Since(began); took != max(pause, life) {
				t.Errorf("read each %s, it was open for %s", pause, took)
			}
		}
	})
}

func TestAdminPortIsSharedWithHTTP(t *testing.T) {
	a, err := NewAdmin(AdminConfig{API: api.New(apitest.New(t).Config), Registerer: prometheus.NewRegistry()}, thriftnet.Config{Address: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	web := &httptest.Server{Listener: a.Share(), Config: &http.Server{Handler: a.cfg.API, ReadHeaderTimeout: time.Minute}}
	if err := a.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = a.Stop(t.Context()) }()
	web.Start()
	defer web.Close()
	for sent, want := range map[string]string{"GET /livez HTTP/1.0\r\n\r\n": "HTTP/1.0 200", "\x16\x03\x01": "", "\x80\x01garbage": ""} {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", a.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(conn, sent)
		if got, _ := io.ReadAll(conn); !strings.HasPrefix(string(got), want) || want == "" && len(got) > 0 {
			t.Errorf("%q is answered with %q", sent, got)
		}
		_ = conn.Close()
	}
	adminUnderTest{a, t}.must("status", byID{})
}
