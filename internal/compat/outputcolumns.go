package compat

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// oldColumn is a column of an old table, by its name for --columns.
type oldColumn struct {
	name string
	cell oldCell
	wide bool // it is shown with -o wide, or where it is asked for
}

// oldCell makes a cell from a row of an answer that has the old fields.
type oldCell func(row, answer *jsonValue) string

func column(name string, cell oldCell) oldColumn { return oldColumn{name: name, cell: cell} }

func wideColumn(name string, cell oldCell) oldColumn { return oldColumn{name, cell, true} }

var (
	oldJobColumns = []oldColumn{
		column("job", textCell("job_id")), column("state", textCell("state")), column("refresh", textCell("refresh.state")),
		column("mutation", textCell("intent.mutation")), column("index", textCell("target.index_name")), column("table", jobTableCell),
		column("backend", textCell("dispatch.backend_id")), column("holds", holdsCell), column("created", timeCell("created_at")),
		wideColumn("type", textCell("intent.index_type")), wideColumn("column", textCell("intent.column")),
		wideColumn("result", firstCell("result.code", "result.reason")), wideColumn("dataset", textCell("target.locator")),
		wideColumn("by", textCell("creator")), wideColumn("updated", timeCell("updated_at")),
	}
	oldHistoryColumns = []oldColumn{
		column("revision", textCell("revision")), column("at", textCell("at")), column("kind", textCell("kind")), column("state", edgeCell("state")),
		column("refresh", edgeCell("refresh")), column("by", textCell("actor")), column("reason", textCell("reason")),
		wideColumn("index", numberCell("raft_index")), wideColumn("term", numberCell("raft_term")),
	}
	oldIndexColumns = []oldColumn{
		column("index", firstCell("name", "index_key")), column("type", textCell("type")), column("columns", listCell("columns", "")),
		column("details", detailsCell), column("dataset_version", numberCell("dataset_version")), column("created", timeCell("created_at")),
		column("held_by", heldByCell), wideColumn("key", textCell("index_key")), wideColumn("uuid", textCell("uuid")),
	}
	oldCatalogColumns = []oldColumn{
		column("catalog", textCell("name")), column("store", textCell("store")),
		column("options", func(k, _ *jsonValue) string { return strconv.Itoa(len(k.each("options"))) }),
		column("refresher", textCell("refresher.kind")), column("open", textCell("open_jobs")), column("unresolved", textCell("unresolved_jobs")),
		column("updated", timeCell("updated_at")), wideColumn("revision", numberCell("revision")), wideColumn("by", textCell("updated_by")),
		wideColumn("created", timeCell("created_at")),
	}
	oldBackendColumns = []oldColumn{
		column("backend", textCell("backend_id")),
		column("address", func(b, _ *jsonValue) string { return net.JoinHostPort(b.text("host"), b.text("be_port")) }),
		column("heartbeat", textCell("heartbeat_port")), column("state", textCell("state")), column("alive", yesCell("alive")),
		column("slots", textCell("slots_held")), column("version", textCell("version")), column("last_ok", timeCell("last_ok_at")),
		column("labels", listCell("labels", "key", "value")), column("last_error", textCell("last_error")),
		wideColumn("epoch", numberCell("process_epoch")), wideColumn("created", timeCell("created_at")),
		wideColumn("updated", timeCell("updated_at")), wideColumn("by", textCell("updated_by")),
	}
	oldSettingColumns = []oldColumn{
		column("setting", textCell("name")), column("value", textCell("value")), column("default", textCell("default")), column("type", textCell("type")),
		column("changed", timeCell("changed_at")), column("by", textCell("changed_by")), column("help", textCell("help")),
	}
	oldChangeColumns = []oldColumn{
		column("at", textCell("at")), column("by", textCell("actor")), column("setting", textCell("name")), column("old", textCell("old_value")),
		column("new", func(c, _ *jsonValue) string { return c.text("new_value") + onlyIf(c.on("reset"), " (reset)") }),
		wideColumn("index", numberCell("raft_index")),
	}
	oldTokenColumns = []oldColumn{
		column("name", textCell("name")), column("role", textCell("role")), column("created", timeCell("created_at")), column("by", textCell("created_by")),
	}
	oldMemberColumns = []oldColumn{
		column("node", textCell("node_id")), column("role", roleCell), column("voter", yesCell("voter")), column("address", textCell("address")),
		column("applied", appliedCell), column("contact", contactCell), column("version", textCell("version")), column("clock", clockCell),
		wideColumn("state", func(m, _ *jsonValue) string { return strings.Replace(m.text("state"), "Shutdown", "starting", 1) }),
		wideColumn("level", textCell("feature_level")), wideColumn("instance", textCell("instance_id")), wideColumn("admin", textCell("admin_address")),
		wideColumn("report", textCell("report_address")), wideColumn("http", textCell("http_address")), wideColumn("last_error", textCell("last_error")),
	}
	oldHealthColumns = []oldColumn{
		column("address", textCell("address")),
		column("ready", func(m, _ *jsonValue) string {
			return cmp.Or(onlyIf(m.on("standby"), "standby"), yesCell("ready")(m, nil))
		}),
		column("node", textCell("status.node_id")),
		column("raft", func(m, _ *jsonValue) string {
			return cmp.Or(onlyIf(m.text("status.waiting_for") != "", "waiting"), strings.ToLower(m.text("status.raft_state")))
		}),
		column("term", numberCell("status.raft_term")), column("applied", numberCell("status.applied_index")), column("leader", textCell("status.leader_id")),
		column("version", textCell("status.version")), column("why_not", textCell("reason")), wideColumn("level", textCell("status.feature_level")),
		wideColumn("incarnation", numberCell("status.incarnation")), wideColumn("instance", textCell("status.instance_id")),
		wideColumn("started", timeCell("status.started_at")), wideColumn("report", textCell("status.report_address")),
		wideColumn("http", textCell("status.http_address")),
	}
)

func onlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

func textCell(path string) oldCell { return func(row, _ *jsonValue) string { return row.text(path) } }

func firstCell(path, otherwise string) oldCell {
	return func(row, _ *jsonValue) string { return cmp.Or(row.text(path), row.text(otherwise)) }
}

// numberCell leaves out a zero.
func numberCell(path string) oldCell {
	return func(row, _ *jsonValue) string { return onlyIf(row.text(path) != "0", row.text(path)) }
}

func yesCell(path string) oldCell {
	return func(row, _ *jsonValue) string { return cmp.Or(onlyIf(row.on(path), "yes"), "no") }
}

// timeCell is a time to the second.
func timeCell(path string) oldCell {
	return func(row, _ *jsonValue) string {
		at, err := time.Parse(time.RFC3339, row.text(path))
		return onlyIf(err == nil, at.UTC().Format(time.RFC3339))
	}
}

func edgeCell(of string) oldCell {
	return func(e, _ *jsonValue) string { return edge(e.text("from_"+of), e.text("to_"+of)) }
}

// listCell has commas between the elements of a list, and = between the parts of each.
func listCell(path string, parts ...string) oldCell {
	return func(row, _ *jsonValue) string {
		var elements []string
		for _, element := range row.each(path) {
			var texts []string
			for _, part := range parts {
				texts = append(texts, element.text(part))
			}
			elements = append(elements, strings.Join(texts, "="))
		}
		return strings.Join(elements, ",")
	}
}

func jobTableCell(j, _ *jsonValue) string {
	return j.text("target.catalog") + "/" + j.text("target.database") + "." + j.text("target.table")
}

func holdsCell(j, _ *jsonValue) string {
	return strings.Trim(onlyIf(j.on("fence_held"), "name")+","+onlyIf(j.on("slot_held"), "slot"), ",")
}

// oldIndexRows stands for the rows of indexRows, which are no single list of the answer.
const oldIndexRows = "indexes and fences"

// indexRows returns a table's indexes, and then the names that are locked without being there.
func indexRows(table *jsonValue) []*jsonValue {
	rows := slices.Clone(table.each("indexes"))
	for _, fence := range table.each("fences") {
		key := fence.text("index_key")
		if job.IsIndexKey(key) && !slices.ContainsFunc(rows, func(row *jsonValue) bool { return row.text("index_key") == key }) {
			rows = append(rows, fence)
		}
	}
	return rows
}

func heldByCell(x, table *jsonValue) string {
	var jobs []string
	for _, fence := range table.each("fences") {
		if fence.text("index_key") == x.text("index_key") {
			jobs = append(jobs, "job "+fence.text("job_id"))
		}
	}
	return strings.Join(jobs, ",")
}

func detailsCell(x, _ *jsonValue) string {
	var details []string
	for _, key := range []string{"metric", "num_sub_vectors", "num_bits"} {
		if x.at(key) != nil {
			details = append(details, key+"="+x.text(key))
		}
	}
	return strings.Join(details, " ")
}

func silentMember(m *jsonValue) bool { return !m.on("reachable") && !m.on("this_node") }

func roleCell(m, _ *jsonValue) string {
	return cmp.Or(onlyIf(m.on("leader"), "leader"), onlyIf(silentMember(m) && m.text("state") == "another disk answers", "other-disk"),
		onlyIf(silentMember(m), "unreachable"), onlyIf(!m.on("voter"), "joining"), "follower")
}

func appliedCell(m, cluster *jsonValue) string {
	index := func(m *jsonValue) uint64 {
		n, _ := strconv.ParseUint(m.text("applied_index"), 10, 64) // a number
		return n
	}
	newest := uint64(0)
	for _, other := range cluster.each("members") {
		newest = max(newest, index(other))
	}
	switch applied := index(m); {
	case silentMember(m):
		return onlyIf(applied > 0, fmt.Sprintf("%d (last)", applied))
	case applied < newest:
		return fmt.Sprintf("%d (-%d)", applied, newest-applied)
	}
	return numberCell("applied_index")(m, nil)
}

func contactCell(m, _ *jsonValue) string {
	return onlyIf(!m.on("this_node"), cmp.Or(shortSpan(m.text("last_contact")), "never"))
}

func clockCell(m, _ *jsonValue) string {
	span := shortSpan(m.text("clock_offset"))
	switch {
	case m.on("this_node") || span == "":
		return ""
	case strings.TrimPrefix(span, "-") == "0.0s":
		return "0.0s"
	}
	return onlyIf(span[0] != '-', "+") + span
}

// shortSpan shows less than a minute to a tenth of a second.
func shortSpan(text string) string {
	d, err := time.ParseDuration(text)
	if d.Abs() >= time.Minute {
		return times.Duration(d.Round(time.Second)).String()
	}
	return onlyIf(err == nil, fmt.Sprintf("%.1fs", d.Seconds()))
}
