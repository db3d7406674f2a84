package planner

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

func TestEachStateHasItsOwnKeys(t *testing.T) {
	for state, keys := range map[State]string{
		Scheduled: `"column":"vec"}`,
		Retrying:  `"vec","refused":true}`,
		Failing:   `"vec","wrong":true,"refused":true}`,
		Suspended: `"vec","stuck":true}`,
		Refused:   `"vec","stuck":true,"refused":true}`,
		Escalated: `"vec","stuck":true,"wrong":true,"refused":true}`,
	} {
		data, err := json.Marshal(Task{Mutation: mutation.Create, Column: "vec", State: state})
		if err != nil {
			t.Fatal(err)
		}
		var got Task
		err = json.Unmarshal(data, &got)

		if err != nil || got.State != state || !strings.HasSuffix(string(data), keys) {
			t.Errorf("state %d is sent as %s, and read as %d: %v", state, data, got.State, err)
		}
	}
}
