package compat

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// adminMethod says how the API serves a method.
type adminMethod struct {
	route   string                       // see adminCall.stream
	needs   string                       // the fields that must be given
	prepare func(request adminDoc) error // for a request whose form differs by more than names
	// serve takes the place of the one call of the route.
	serve func(c *adminCall, route string) (adminDoc, error)
	waits bool
}

var adminMethods = map[string]adminMethod{
	"status":          {route: "GET /node"},
	"submit":          {route: "POST /jobs", needs: "catalog database_name table_name dataset_uri index_name mutation", prepare: adminSubmission},
	"getJob":          {route: "GET /jobs/{job_id}", needs: "job_id"},
	"listJobs":        {route: "GET /jobs", prepare: adminJobFilter, serve: (*adminCall).listJobs},
	"jobHistory":      {route: "GET /jobs/{job_id}/history", needs: "job_id"},
	"waitJob":         {route: "GET /jobs/{job_id}", needs: "job_id", prepare: adminWait, waits: true},
	"cancelJob":       {route: "POST /jobs/{job_id}/cancel", needs: "job_id"},
	"releaseSlot":     {route: "POST /jobs/{job_id}/release-slot", needs: "job_id"},
	"forceReleaseJob": {route: "POST /jobs/{job_id}/force-release", needs: "job_id"},
	"explainJob":      {route: "GET /jobs/{job_id}/explain", needs: "job_id"},
	"watchJobs":       {route: "GET /events", prepare: adminWatch, serve: (*adminCall).watchJobs, waits: true},
	"inspectDataset":  {route: "GET /tables/inspect", needs: "dataset_uri", serve: (*adminCall).inspect},

	"putCatalog":    {route: "PUT /catalogs/{name}?expected_revision", needs: "name expected_revision", prepare: adminOptions, serve: (*adminCall).putCatalog},
	"getCatalog":    {route: "GET /catalogs/{name}", needs: "name"},
	"listCatalogs":  {route: "GET /catalogs"},
	"removeCatalog": {route: "DELETE /catalogs/{name}", needs: "name"},

	"addBackend":     {route: "POST /backends", needs: "host be_port heartbeat_port", prepare: adminPairs("labels", "key", "label")},
	"listBackends":   {route: "GET /backends"},
	"removeBackend":  {route: "DELETE /backends/{backend_id}", needs: "backend_id"},
	"drainBackend":   {route: "POST /backends/{backend_id}/drain", needs: "backend_id"},
	"undrainBackend": {route: "POST /backends/{backend_id}/undrain", needs: "backend_id"},

	"listSettings":    {route: "GET /settings"},
	"setSettings":     {route: "PATCH /settings", needs: "values", prepare: adminPairs("values", "name", "setting")},
	"resetSettings":   {route: "PATCH /settings", needs: "names", prepare: adminReset},
	"settingsHistory": {route: "GET /settings/history"},

	"clusterStatus":  {route: "GET /cluster"},
	"addMember":      {route: "POST /cluster/members", needs: "node_id address"},
	"removeMember":   {route: "DELETE /cluster/members/{node_id}", needs: "node_id"},
	"replaceMember":  {route: "POST /cluster/members", needs: "node_id", prepare: adminDefaults(adminDoc{"replace": true})},
	"transferLeader": {route: "POST /cluster/transfer"},
	"reopenCluster":  {route: "POST /cluster/reopen", prepare: adminDefaults(adminDoc{"note": "", "masters_stopped": false, "backends_restarted": false})},

	// An open snapshot is this master's own. The list of tokens is asked for only because it needs the same role.
	"snapshotBegin": {route: "GET /snapshot", serve: (*adminCall).snapshotBegin, waits: true},
	"snapshotRead":  {route: "GET /tokens", needs: "id", serve: (*adminCall).snapshotRead},
	"snapshotEnd":   {route: "GET /tokens", needs: "id", serve: (*adminCall).snapshotEnd},

	"createToken": {route: "POST /tokens", needs: "name role"},
	"listTokens":  {route: "GET /tokens"},
	"revokeToken": {route: "DELETE /tokens/{name}", needs: "name"},
}

// adminKeys are the API's keys for fields that it names otherwise, in every struct or in one. Else a key is the field's
// name without _ms.
var adminKeys = map[string]string{
	"database_name": "database", "dataset_uri": "table", "is_open": "open", "is_reset": "reset", "next_step": "next",
	"default_value": "default", "logical_type": "type", "max_level": "max_feature_level", "level": "feature_level",
	"states": "state", "refresh_states": "refresh_state", "spec": "intent", "fences": "held", "timestamp_ms": "at",
	"last_failure_at_ms": "last_failure.at", "last_failure": "last_failure.message", "after_index": "after",
	"leader_admin_address": "leader_address", "new_leader": "node_id",

	"TJobTarget.table_name": "table", "TSubmitRequest.table_name": "name", "TCallerSnapshot.schema_contract_json": "schema_contract",
	"TListJobsRequest.table": "name", "TListJobsRequest.index_name": "index", "TListJobsRequest.backend_id": "backend",
	"TBackend.host": "address.host", "TBackend.be_port": "address.be_port", "TBackend.heartbeat_port": "address.heartbeat_port",
	"TDatasetIndex.index_type": "type", "TReopenClusterResponse.node": ".", "TCreateTokenResponse.info": ".",
}

// adminAnswers adjust the answers whose form differs by more than names.
var adminAnswers = map[string]func(adminDoc){
	"TJob": func(d adminDoc) {
		adminObject(d["refresh"])["next_retry_at"] = d["next_refresh_at"]
		if adminAt(d, "late_refresh.state") == job.RefreshNotRequired.String() {
			delete(d, "late_refresh")
		}
	},
	"TJobDispatch": func(d adminDoc) { adminDefault(d, "proof", job.ProofNone.String()) },
	"TSubmitResponse": func(d adminDoc) {
		if d["outcome"] == string(intake.SubmissionDryRun) {
			d["would_admit"], d["job"], d["advice"] = d["job"], nil, adminList(d["advice"])
		}
	},
	"TAdvice":       func(d adminDoc) { d["code"] = adminCode(adminText(d["code"])) },
	"TDatasetIndex": func(d adminDoc) { d["index_key"] = indextype.NormalizeName(adminText(d["name"])) },
	"TStorageOption": func(d adminDoc) {
		if d["ref"] == nil {
			adminDefault(d, "value", "")
		}
	},
	"TStatusResponse": func(d adminDoc) {
		adminDefault(d, "last_contact", adminNever)
		adminDefault(d, "http_address", d["address"])
	},
	"TClusterMember": func(d adminDoc) { adminDefault(d, "last_contact", adminNever) },
	"TClusterStatusResponse": func(d adminDoc) {
		for i, w := range adminList(d["warnings"]) {
			adminList(d["warnings"])[i] = strings.TrimSuffix(adminText(adminAt(w, "message"))+"; "+adminText(adminAt(w, "next")), "; ")
		}
	},
}

// adminNever is the time since a contact that there never was.
const adminNever = "-1ms"

func adminDefault(d adminDoc, key string, v any) {
	if d[key] == nil {
		d[key] = v
	}
}

func adminDefaults(defaults adminDoc) func(adminDoc) error {
	return func(request adminDoc) error {
		for key, v := range defaults {
			adminDefault(request, key, v)
		}
		return nil
	}
}

// adminPairs makes an object of a list of names with values.
func adminPairs(field, key, what string) func(adminDoc) error {
	return func(request adminDoc) error {
		object := adminDoc{}
		for _, pair := range adminList(request[field]) {
			name := adminText(adminAt(pair, key))
			if _, twice := object[name]; twice {
				return adminInvalid("the %s %.128q is given more than once", what, name)
			}
			object[name] = adminAt(pair, "value")
		}
		request[field] = object
		return nil
	}
}

func adminReset(request adminDoc) error {
	values := adminDoc{}
	for _, name := range adminList(request["names"]) {
		values[adminText(name)] = nil
	}
	clear(request)
	request["values"] = values
	return nil
}

// adminSubmission leaves nothing open that the API would fill in otherwise than the first release did.
func adminSubmission(request adminDoc) error {
	mutation, kind := adminText(request["mutation"]), adminText(request["index_type"])
	switch {
	case !slices.Contains([]string{"CREATE", "REPLACE", "DROP"}, mutation):
		return adminInvalid("mutation is %s; it must be CREATE, REPLACE or DROP", mutation)
	case mutation != "DROP" && kind == "":
		return adminInvalid("index_type is missing")
	case request["request_id"] == "":
		return adminInvalid("request_id is empty; leave it out or give it 1 to %d bytes", safetext.MaxName)
	case adminAt(request, "caller_snapshot.dataset_version") == int64(0): // the API would read the table instead
		return adminInvalid("caller_snapshot.dataset_version must be positive")
	}
	maps.Copy(request, adminObject(request["caller_snapshot"]))
	delete(request, "caller_snapshot")
	if err := adminPairs("properties", "key", "property")(request); err != nil {
		return err
	}
	if mutation == "REPLACE" && strings.EqualFold(kind, "ivf_pq") { // the API would take these from the index that is there
		properties := adminObject(request["properties"])
		for key, v := range lackedVectorDefaults(properties) {
			properties[key] = v
		}
	}
	return nil
}

func adminJobFilter(request adminDoc) error {
	if name, given := request["name"].(string); given {
		database, table, _ := strings.Cut(name, ".")
		if database == "" || table == "" {
			return adminInvalid("table must be given as DATABASE.TABLE")
		}
		request["database"], request["name"] = database, table
	}
	if request["backend"] == int64(0) { // the API would list the jobs of all
		return adminInvalid("backend_id must be positive")
	}
	return nil
}

// adminMaxPage bounds a page of jobs in bytes: clients take 16 MiB.
const adminMaxPage = 8 << 20

func (c *adminCall) listJobs(route string) (adminDoc, error) {
	for {
		var page bytes.Buffer
		if err := c.stream(c, route, c.request, &page); err != nil {
			return nil, err
		}
		limit := cmp.Or(adminNumber(c.request["limit"]), joblist.DefaultPageLimit)
		if page.Len() <= adminMaxPage || limit == 1 {
			return adminParse(page.Bytes())
		}
		c.request["limit"] = limit / 2
	}
}

// inspect reads a local table that is in no catalog, as the first release did, through any catalog without a root. The
// caller could name that one too, and a disk takes none of its credentials.
func (c *adminCall) inspect(route string) (adminDoc, error) {
	table, err := c.call(route, c.request)
	locator, _ := uri.Normalize(adminText(c.request["table"]))
	if p, ok := errors.AsType[*api.Problem](err); !ok || p.Code != refuse.CodeNotFound || adminText(c.request["catalog"]) != "" || uri.Scheme(locator) != "file" {
		return table, err
	}
	all, _ := c.call("GET /catalogs", nil) // else the refusal stands
	for _, catalog := range adminList(all["catalogs"]) {
		if adminAt(catalog, "root") == nil {
			c.request["catalog"] = adminAt(catalog, "name")
			return c.call(route, c.request)
		}
	}
	return nil, err
}

func adminOptions(request adminDoc) error {
	for _, o := range adminList(request["options"]) {
		if (adminAt(o, "value") == nil) == (adminAt(o, "ref") == nil) {
			return adminInvalid("a storage option must have either a value or a ref")
		}
	}
	if refresher, given := request["refresher"].(adminDoc); given {
		adminDefault(refresher, "tls", false)
	}
	return nil
}

// putCatalog keeps a catalog's root, which the contract does not know. The revision guards what was read.
func (c *adminCall) putCatalog(route string) (adminDoc, error) {
	if adminNumber(c.request["expected_revision"]) > 0 {
		old, err := c.call("GET /catalogs/{name}", adminDoc{"name": c.request["name"]})
		if err != nil {
			return nil, err
		}
		c.request["root"] = adminText(old["root"])
	}
	return c.call(route, c.request)
}
