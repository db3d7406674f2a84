package job_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// planLog is what internal/test/compatibility/plans.py has found of one client.
type planLog struct {
	Logs      bool     `json:"logs"`
	Tableless []string `json:"tableless"`
}

func (l planLog) cells() string {
	if !l.Logs {
		return "no | "
	}
	return "yes | " + strings.Join(l.Tableless, ", ")
}

// writePlanLogs writes one row for each run of releases with the same findings.
func writePlanLogs(t *testing.T, b *strings.Builder) {
	t.Helper()
	var logs map[string]planLog
	data, err := os.ReadFile("../test/compatibility/plans.json")
	if err == nil {
		err = json.Unmarshal(data, &logs)
	}
	if err != nil {
		t.Fatal(err)
	}
	var since []any
	var rows strings.Builder
	for _, client := range [][2]string{{"lancedb-", "lancedb"}, {"node-", "Node client"}, {"vectordb-", "vectordb"}} {
		names := slices.DeleteFunc(slices.Collect(maps.Keys(logs)), func(name string) bool { return !strings.HasPrefix(name, client[0]) })
		slices.SortFunc(names, func(a, b string) int { return slices.Compare(releaseNumbers(a), releaseNumbers(b)) })
		if first := slices.IndexFunc(names, func(name string) bool { return logs[name].Logs }); first >= 0 {
			since = append(since, strings.TrimPrefix(names[first], client[0]))
		}
		for len(names) > 0 {
			cells := logs[names[0]].cells()
			same := 1
			for same < len(names) && logs[names[same]].cells() == cells {
				same++
			}
			span := strings.Join(slices.Compact([]string{names[0], names[same-1]}), " to ")
			fmt.Fprintf(&rows, "| %s %s | %s |\n", client[1], strings.ReplaceAll(span, client[0], ""), cells)
			names = names[same:]
		}
	}
	fmt.Fprintf(b, planLogIntroduction, since...)
	b.WriteString(rows.String())
}

func releaseNumbers(name string) []int {
	var numbers []int
	_, version, _ := strings.Cut(name, "-")
	for part := range strings.SplitSeq(version, ".") {
		number, _ := strconv.Atoi(part)
		numbers = append(numbers, number)
	}
	return numbers
}

const planLogIntroduction = `
## The plan log

` + "`lancemaster learn`" + ` reads the query plans that a client logs. **That works from lancedb %s and the Node client %s on.**
If an index answers a query and no row is unindexed, the plan may lack the table's name.

| client | logs plans | queries whose plan may lack the table |
|---|---|---|
`
