package local

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Command returns one of those that take a folder, for the same folder, master and worker. Without a folder it is nil.
func (s *Session) Command(name ...string) remedy.Command {
	if s.Folder == "" {
		return nil
	}
	return remedy.Lancemaster(name...).With(s.Folder.String()).With(s.Flags...)
}

// UndoCommand takes back a job of the session's master.
func (s *Session) UndoCommand(id job.ID) remedy.Command {
	if s.FindsByFolder() {
		return s.Command("undo", fmt.Sprint(id))
	}
	return remedy.Lancemaster("undo", fmt.Sprint(id)).With(s.Flags...)
}

// FindsByFolder reports whether another command needs the folder to find the same master.
func (s *Session) FindsByFolder() bool { return s.Folder != "" && !s.Remote.Named() }

// NameOf returns a table as another command takes it.
func (s *Session) NameOf(t job.Target) string {
	if s.FindsByFolder() {
		return s.PlaceOf(t.DisplayName(), t.Locator).String()
	}
	return text.TableName(t)
}

// ByPath rewrites a master's command about a table, if it can take a path. Once the session's own master has stopped, no
// name finds a table.
func (s *Session) ByPath(c remedy.Command, table, locator string) remedy.Command {
	const name, operand = 1, 2
	switch {
	case len(c) <= operand || !s.FindsByFolder():
		return c
	case c[name] == "reclaim" && c[operand] == "FOLDER":
		return s.Command("reclaim")
	case confirmsRules(c): // it takes no flags of a worker
		return remedy.Lancemaster("rule", "confirm", s.Folder.String()).With(s.Options.dataFlag()...)
	case c[name] == "keep" && len(c) > operand+1:
		return s.Command("run").With("--tables").With(c[operand:]...)
	case c[name] == "rule" && c[operand] == "remove":
		return s.Command("run").With("--forget").With(c[operand+1:]...)
	case c[name] == "undo" && len(c) == operand+1:
		return s.Command("undo", c[operand])
	case slices.Contains([]string{"repair", "verify", "reclaim"}, c[name]) && c[operand] == table && locator != "":
		return remedy.Lancemaster(c[name], s.PlaceOf(table, locator).String()).With(c[operand+1:]...).With(s.TableFlags()...)
	}
	return c
}

// Locate is [Session.ByPath] for the command of a reason.
func (s *Session) Locate(why reason.Reason, table, locator string) reason.Reason {
	return why.Then(remedy.Run(why.Words(), s.ByPath(why.Command, table, locator)))
}

// NeedsMaster reports whether a command needs a master that runs, as it takes no folder.
func NeedsMaster(c remedy.Command) bool {
	standalone := []string{"run", "learn", "reclaim", "verify", "repair", "undo", "scan", "status", "up", "pin"}
	return len(c) > 1 && c[0] == "lancemaster" && !slices.Contains(standalone, c[1]) && !confirmsRules(c)
}

func confirmsRules(c remedy.Command) bool { return len(c) > 2 && c[1] == "rule" && c[2] == "confirm" }

// UpCommand starts a master that stays, on the journal of the session's own.
func (s *Session) UpCommand() remedy.Command {
	return remedy.Lancemaster("up", Folder(s.Catalog.Root).String()).With(s.Options.dataFlag()...)
}

func (o Options) dataFlag() []string {
	if o.Data == "" {
		return nil
	}
	return []string{"--data", o.Data}
}
