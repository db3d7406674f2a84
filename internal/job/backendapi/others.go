package backendapi

// Others tells a worker what a table's files do not show, so that its commit fails no other writer.
type Others struct {
	// Unattended says that a rule has ordered the job. It waits for a batch writer's pause, while a person chooses the moment.
	Unattended bool `json:"unattended,omitzero"`
	// Held is when the table's last hold in the journal began and ended, in Unix milliseconds.
	// A writer that takes holds need not be guessed at.
	Held [2]int64 `json:"held_ms,omitzero"`
}
