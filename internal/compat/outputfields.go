package compat

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// The functions here add the old fields to an answer. A field that has another type today is changed only on an old line.

func within(path string, fields func(*Line, *jsonValue)) func(*Line, *jsonValue) {
	return func(l *Line, v *jsonValue) {
		for _, item := range v.each(path) {
			fields(l, item)
		}
	}
}

func alias(old, today string) func(*Line, *jsonValue) {
	return func(_ *Line, v *jsonValue) { v.add(old, v.at(today)) }
}

func fallback(key string, value any) func(*Line, *jsonValue) {
	return func(_ *Line, v *jsonValue) { v.add(key, value) }
}

func oldJobFields(l *Line, j *jsonValue) {
	j.at("dispatch").add("proof", job.ProofNone.String())
	j.at("result").add("code", "")
	within("late_results", fallback("reason", ""))(l, j)
	j.at("refresh").add("next_retry_at", j.at("next_refresh_at"))
	for _, refresh := range []*jsonValue{j.at("refresh"), j.at("late_refresh")} {
		refresh.add("attempt", 0).add("last_failure_at", refresh.at("last_failure.at"))
		if l.old {
			refresh.set("last_failure", refresh.at("last_failure.message"))
		}
	}
	if l.old && j.text("late_refresh.state") == job.RefreshNotRequired.String() {
		j.remove("late_refresh")
	}
}

func oldJobListFields(l *Line, list *jsonValue) { within("jobs", oldJobFields)(l, list) }

// oldSubmittedFields is for the answers of index create and index drop. With --wait, today's is the job itself.
func oldSubmittedFields(l *Line, answer *jsonValue) {
	for _, path := range []string{"", "job", "would_admit"} {
		within(path, oldJobFields)(l, answer)
	}
}

func oldExplanationFields(l *Line, x *jsonValue) {
	oldJobFields(l, x.at("job"))
	x.add("reasons", newList())
	within("reasons", alias("next_step", "next"))(l, x)
}

func oldTableFields(l *Line, t *jsonValue) {
	t.add("timestamp", t.at("at")).add("fences", t.at("held"))
	within("fields", alias("logical_type", "type"))(l, t)
	for _, x := range t.each("indexes") {
		x.add("index_key", indextype.NormalizeName(x.text("name"))).add("index_type", x.at("type")).add("columns", newList())
	}
}

func oldCatalogFields(_ *Line, k *jsonValue) {
	k.add("options", newList()).add("refresher", newObject()).at("refresher").add("kind", "none")
}

func oldBackendFields(_ *Line, b *jsonValue) {
	for _, key := range []string{"host", "be_port", "heartbeat_port"} {
		b.add(key, b.at("address."+key))
	}
	b.add("labels", newList())
}

// oldNodeFields gives the address of the API for one that a master does not have: today's commands take both.
func oldNodeFields(_ *Line, n *jsonValue) {
	n.add("admin_address", n.at("address")).add("http_address", n.at("address")).add("leader_admin_address", n.at("leader_address"))
}

func oldMemberFields(_ *Line, m *jsonValue) { m.add("admin_address", m.at("http_address")) }

func oldClusterFields(l *Line, k *jsonValue) {
	oldNodeFields(l, k.at("node"))
	within("members", oldMemberFields)(l, k.add("members", newList()))
	if l.old {
		var messages []*jsonValue
		for _, w := range k.each("warnings") {
			messages = append(messages, w.at("message"))
		}
		k.set("warnings", messages)
	}
}

// oldHealthFields turns today's list of masters into the old object, on an old line.
func oldHealthFields(l *Line, answer *jsonValue) {
	if !l.old {
		return
	}
	ready, masters := true, answer.each("")
	for _, m := range masters {
		node := m.at("node")
		oldNodeFields(l, node)
		m.set("ready", node.on("ready")).set("reason", node.at("not_ready_reason")).set("status", node)
		if node.on("standby") {
			m.set("standby", true)
		}
		if p := m.at("problem"); p != nil {
			m.set("reason", p.text("code")+": "+p.text("detail"))
		}
		m.remove("node")
		m.remove("problem")
		ready = ready && (node.on("ready") || node.on("standby"))
	}
	*answer = *newObject().set("ready", ready).set("masters", masters)
}

// oldChecks are the doctor's checks of a whole cluster, each with the codes of the warnings that it stands for.
var oldChecks = [][]string{
	{"leader", "NO_LEADER", "NO_QUORUM", "WAITING"}, {"versions", "VERSIONS"}, {"clocks", "CLOCK"}, {"quarantine", "QUARANTINED", "NOT_RESTARTED"},
	{"admission", "GATE_CLOSED"}, {"dispatch", "PAUSED"}, {"voters", "NO_SPARE", "EVEN_MEMBERS"}, {"certificates", "CERTIFICATE"},
	{"backends", "NO_BACKEND", "BACKEND", "SLOTS_HELD"}, {"UNKNOWN jobs", "UNKNOWN_JOBS"}, {"refreshes", "REFRESH"}, {"PENDING jobs", "PENDING_JOBS"},
}

func oldDoctorFields(_ *Line, d *jsonValue) {
	var checks []*jsonValue
	check := func(result, name, detail string) *jsonValue {
		checks = append(checks, newObject().set("result", result).set("check", name).set("detail", detail))
		return checks[len(checks)-1]
	}
	for _, w := range d.each("warnings") {
		code, result, name := w.text("code"), "warn", "cluster"
		if w.on("urgent") {
			result = "FAIL"
		} else if code == "GATE_CLOSED" || code == "PAUSED" {
			result = "note"
		}
		if i := slices.IndexFunc(oldChecks, func(c []string) bool { return slices.Contains(c[1:], code) }); i >= 0 {
			name = oldChecks[i][0]
		} else if w.text("member") != "" {
			name = "master " + w.text("member")
		}
		check(result, name, w.text("message")).set("next_step", w.at("next"))
	}
	found := func(key, value string) bool {
		return slices.ContainsFunc(checks, func(c *jsonValue) bool { return c.text(key) == value })
	}
	if d.at("well") == nil {
		check("FAIL", "leader", "no master answers")
	}
	if !found("check", "leader") { // else nobody has looked
		for _, c := range oldChecks {
			if !found("check", c[0]) {
				check("ok", c[0], "no warning")
			}
		}
	}
	worst := "ok"
	for _, result := range []string{"note", "warn", "FAIL"} {
		if found("result", result) {
			worst = result
		}
	}
	d.add("result", worst).add("checks", checks)
}

// oldSavedFields reads the file that was saved: the master says nothing about it any more.
func oldSavedFields(l *Line, saved *jsonValue) {
	var content *jsonValue
	inspected, err := l.program.Inspect(l.cmd.Context(), saved.text("file"))
	if err == nil {
		content, err = jsonOf(inspected)
	}
	if err != nil {
		l.note("warning: the file is saved, but what it holds cannot be shown: %v", err)
		return
	}
	for _, key := range []string{"sha256", "raft_index", "raft_term", "cluster_id", "incarnation", "feature_level", "created_at"} {
		saved.add(key, content.at(key))
	}
	jobs := 0
	for _, count := range content.each("jobs") {
		n, _ := strconv.Atoi(count.text("jobs")) // a number
		jobs += n
	}
	saved.add("id", content.at("content_sha256")).add("node_id", content.at("created_by")).add("jobs", jobs)
}

func oldSnapshotFields(l *Line, s *jsonValue) {
	for _, key := range []string{"jobs", "members", "catalogs", "backends", "settings"} {
		s.add(key, newList())
	}
	for _, setting := range s.each("settings") {
		setting.add("value", setting.text("new_value"))
		for _, d := range settings.Defaults() {
			if d.Name == setting.text("name") {
				setting.add("default", d.Value)
			}
		}
	}
	if !l.old {
		return
	}
	for _, k := range s.each("catalogs") {
		k.set("refresher", cmp.Or(k.text("refresher.kind"), "none"))
	}
	for _, b := range s.each("backends") {
		b.set("address", net.JoinHostPort(b.text("address.host"), b.text("address.be_port")))
	}
}

func oldIssuedFields(l *Line, issued *jsonValue) {
	for _, flag := range []string{"role", "node"} {
		if l.given(flag) {
			issued.add(flag, l.text(flag))
		}
	}
	var hosts []*jsonValue
	for _, host := range l.list("host") {
		hosts = append(hosts, &jsonValue{token: host})
	}
	if hosts != nil {
		issued.add("hosts", hosts)
	}
	files := issued.each("files") // the key comes first, and the CA's certificate last
	for i, f := range files {
		switch {
		case strings.HasSuffix(f.text("path"), ".key"):
			f.add("what", "private key, mode "+map[bool]string{false: "0600", true: "0640"}[l.given("group")])
		case i == len(files)-1:
			f.add("what", "the CA's certificate")
		default:
			f.add("what", "certificate")
		}
	}
	if l.old {
		issued.set("not_after", timeCell("not_after")(issued, nil))
	}
}
