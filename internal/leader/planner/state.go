package planner

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
)

// State says whether a task will begin, and who has to care if it does not. In the first three states a task begins at its
// time. In the others it is stopped until its table or its rule changes.
type State uint8

// The states of a task. Task.Why has the cause.
const (
	// Scheduled is the state of a task that waits for nothing but its time.
	Scheduled State = iota
	// Retrying is that of a task whose jobs fail or are refused. It is reported, but fails no run.
	Retrying
	// Failing is that of a task whose retries are unlikely to succeed before a person has acted.
	Failing
	// Suspended is that of a task that is stopped as people would expect, as by its rule or a hold. Nobody has to act.
	Suspended
	// Refused is that of a task that the table's layout or application rules out. It is reported, but fails no run.
	Refused
	// Escalated is that of a task that is stopped until a person has acted.
	Escalated
)

// Stopped reports whether the task cannot begin at any time.
func (s State) Stopped() bool { return s == Suspended || s == Refused || s == Escalated }

// IsRefusal reports whether the rule asks for the task, and waiting does not get it done.
func (s State) IsRefusal() bool { return s != Scheduled && s != Suspended }

// NeedsPerson reports whether the task makes its table need attention.
func (s State) NeedsPerson() bool { return s == Failing || s == Escalated }

// stop returns the stopped state that is reported like this one.
func (s State) stop() State {
	switch {
	case s.NeedsPerson():
		return Escalated
	case s.IsRefusal():
		return Refused
	}
	return Suspended
}

// TaskFields are those of a task without its methods.
type TaskFields Task

// TaskJSON is a task as the API has it, where three keys stand for its state.
type TaskJSON struct {
	TaskFields
	Stuck   bool `json:"stuck,omitzero" doc:"not before the table or its rule changes"`
	Wrong   bool `json:"wrong,omitzero" doc:"a person has to change something"`
	Refused bool `json:"refused,omitzero" doc:"the rule asks for it, and waiting does not get it done; waits has the reason and the next step"`
}

// JSON returns the task as the API has it.
func (c *Task) JSON() TaskJSON {
	return TaskJSON{TaskFields: TaskFields(*c), Stuck: c.State.Stopped(), Wrong: c.State.NeedsPerson(), Refused: c.State.IsRefusal()}
}

// Task returns the task with the state that the keys stand for.
func (j *TaskJSON) Task() Task {
	c := Task(j.TaskFields)
	if j.Wrong {
		c.State = Failing
	} else if j.Refused {
		c.State = Retrying
	}
	if j.Stuck {
		c.State = c.State.stop()
	}
	return c
}

// MarshalJSONTo writes a TaskJSON.
func (c Task) MarshalJSONTo(out *jsontext.Encoder) error { return json.MarshalEncode(out, c.JSON()) }

// UnmarshalJSONFrom reads a TaskJSON.
func (c *Task) UnmarshalJSONFrom(in *jsontext.Decoder) error {
	var j TaskJSON
	err := json.UnmarshalDecode(in, &j)
	*c = j.Task()
	return err
}
