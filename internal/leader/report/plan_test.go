package report

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

func TestAPlannedJobIsSentWithItsTableAndItsState(t *testing.T) {
	sent := PlannedJob{Table: "lake/t", Locator: "s3://lake/t.lance", Task: planner.Task{
		Mutation: mutation.Compact, Text: "a < b", At: 1000, State: planner.Refused,
	}}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // as the command line does
	if err := encoder.Encode(sent); err != nil {
		t.Fatal(err)
	}

	var got PlannedJob
	err := json.Unmarshal([]byte(text.String()), &got)

	if err != nil || !reflect.DeepEqual(got, sent) || !strings.Contains(text.String(), `"text":"a < b"`) {
		t.Errorf("%s is read as %+v: %v", text.String(), got, err)
	}
}
