package journal

import (
	"reflect"

	"github.com/lancemaster/lancemaster/internal/job"
)

// commands are the journal's commands. The index is the command's number for good: add new ones at the end.
var commands = append([]job.Command{
	1: job.Form{},
	job.Admit{},
	job.MarkRunning{},
	job.Complete{},
	job.RecordTermination{},
	job.RefreshStart{},
	job.RefreshFinish{},
	job.Cancel{},
	job.RejectBeforeDispatch{},
	job.ForceRelease{},
	job.ReleaseSlot{},
	job.RecordLateResult{},
	job.Quarantine{},
	job.TermStart{},
	job.RemoveResolved{},
	job.PutCatalog{},
	job.RemoveCatalog{},
	job.AddBackend{},
	job.SetBackendState{},
	job.RemoveBackend{},
	job.ChangeSettings{},
	job.RaiseLevel{},
	job.Reopen{},
	job.PutMember{},
	job.RemoveMember{},
	job.PutToken{},
	job.RemoveToken{},
	job.ChangeRules{},
	job.Told{},
	job.NoteTable{},
	job.Permit{},
	job.PauseDeletions{},
	job.ConfirmRules{},
	job.Observe{},
	job.TakeHold{},
	job.EndHold{},
	job.UpdateInventory{},
}, laterCommands...)

// laterFrom is the number of the first of laterCommands. It is far off, so that a new command does not renumber them.
const laterFrom = 1000

var numbers, byNumber = func() (map[reflect.Type]uint16, map[uint16]job.Command) {
	numbers, byNumber := map[reflect.Type]uint16{}, map[uint16]job.Command{}
	var n uint16
	for _, c := range commands[1:] {
		if n++; int(n) == len(commands)-len(laterCommands) {
			n = laterFrom
		}
		numbers[reflect.TypeOf(c)], byNumber[n] = n, c
	}
	return numbers, byNumber
}()
