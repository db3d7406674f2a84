// Package datadir knows a node's data directory: what is in it, whose it is, and who uses it.
package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/state/format1"
)

// What a data directory holds.
const (
	StateFile    = "state.db" // what the journal has made so far
	RaftDir      = "raft"     // the journal itself, and snapshots
	IdentityFile = "node.json"
	LockFile     = "lock"
	AddressFile  = "address" // of the API, while lancemaster up runs
)

// Identity says whose data directory this is. A directory belongs to one member
// for ever: its log holds the votes that this member gave.
type Identity struct {
	NodeID string `json:"node_id"`
	// InstanceID tells this disk from another one under the same node id.
	InstanceID string `json:"instance_id"`
	members.Standing
	// Pending is owed by a node whose directory was restored or recovered. When it first leads, it journals this before
	// anything else, and then clears it.
	Pending *Quarantine `json:"pending_quarantine,omitempty"`
}

// Quarantine is one that still has to be journaled, until the state has reached its incarnation. Each incarnation on the
// way gets a Quarantine of its own: then new job ids are above those of all of them.
type Quarantine struct {
	Incarnation int64  `json:"incarnation"`
	Cause       string `json:"cause"`
}

// Make makes the directory when missing, durably, and closes it to others.
func Make(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("cannot make the data directory: %w", err)
	}
	if err := Sync(filepath.Join(dir, "..")); err != nil && !errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("cannot make the data directory durable: %w", err)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("cannot use the data directory: %w", err)
	}
	if info.Mode().Perm()&0o077 != 0 {
		if err := os.Chmod(dir, 0o700); err != nil { //nolint:gosec // a directory needs its execute bit
			return fmt.Errorf("others can read the data directory %s, and its mode cannot be changed to 0700: %w", dir, err)
		}
	}
	Exclude(dir)
	return nil
}

// Open returns the identity of a directory, which is written once when missing. A directory of another
// member is refused.
func Open(dir, nodeID string) (Identity, error) {
	id, err := Read(dir)
	if errors.Is(err, fs.ErrNotExist) {
		// A node that has data and is started one folder too deep would found a cluster of its own there.
		parent := filepath.Dir(dir)
		if above, err := Read(parent); err == nil && filepath.Clean(dir) != parent {
			return Identity{}, fmt.Errorf("the data directory %s is new and lies inside %s, which is the data directory of node %q; "+
				"set data_dir to that one, or to a directory elsewhere for a new node", dir, parent, above.NodeID)
		}
		return create(dir, nodeID)
	}
	if err != nil {
		return Identity{}, err
	}
	return id, id.CheckOwner(dir, nodeID)
}

// CheckOwner refuses a directory with this identity to another node.
func (id Identity) CheckOwner(dir, nodeID string) error {
	if id.NodeID != nodeID {
		return fmt.Errorf("the data directory %s belongs to node %q, not to %q; correct node_id or data_dir", dir, id.NodeID, nodeID)
	}
	return nil
}

// Check tells whether a start as this node would be refused the directory, and changes nothing. One that
// is not there, or that the caller may not read, is left to the start.
func Check(dir, nodeID string) error {
	id, err := Read(dir)
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	_, err = format1.Detect(Files(dir), time.Millisecond) // a running master holds the files
	return errors.Join(id.CheckOwner(dir, nodeID), err, CheckKept(dir))
}

// KeptSuffix ends the name of the directory in which a conversion keeps the former content.
const KeptSuffix = "-format1"

// CheckKept refuses a converted directory if a master has run on the former content since. That master may have
// acknowledged entries that the directory lacks. A conversion puts no lock file there, and every master leaves one.
func CheckKept(dir string) error {
	locks, _ := fs.Glob(os.DirFS(dir), "*"+KeptSuffix+"/"+LockFile) // the pattern is valid
	if len(locks) == 0 {
		return nil
	}
	kept := filepath.Join(dir, filepath.Dir(locks[0]))
	return fmt.Errorf("a master has run on %s since %s was converted, and what it did is only there; set data_dir to that directory."+
		" If it was only a trial apart from the cluster, move it elsewhere instead", kept, dir)
}

// Files names the state and the log of a directory.
func Files(dir string) format1.Files {
	return format1.Files{State: filepath.Join(dir, StateFile), Raft: filepath.Join(dir, RaftDir)}
}

// Read returns a directory's identity; fs.ErrNotExist where it has none.
func Read(dir string) (Identity, error) {
	path := filepath.Join(dir, IdentityFile)
	raw, err := os.ReadFile(path)
	if err != nil {
		return Identity{}, fmt.Errorf("cannot read the node's identity: %w", err)
	}
	var id Identity
	if err := json.Unmarshal(raw, &id); err != nil || id.NodeID == "" || id.InstanceID == "" {
		return Identity{}, fmt.Errorf("%s is damaged; start this node with an empty data directory, then run: lancemaster cluster replace NODE", path)
	}
	return id, nil
}

func create(dir, nodeID string) (Identity, error) {
	for _, name := range []string{StateFile, RaftDir} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return Identity{}, fmt.Errorf("the data directory %s has %s but no %s; start this node with an empty one, then run: lancemaster cluster replace %s",
				dir, name, IdentityFile, nodeID)
		}
	}
	id := Identity{NodeID: nodeID, InstanceID: NewInstanceID()}
	return id, Write(dir, id)
}

// NewInstanceID names a disk.
func NewInstanceID() string {
	instance := make([]byte, 16)
	_, _ = rand.Read(instance) // never fails, see crypto/rand
	return hex.EncodeToString(instance)
}

// Write replaces a directory's identity. After a crash it is whole: the old one or the new one.
func Write(dir string, id Identity) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot write the node's identity: %w", err)
		}
	}()
	raw, err := json.Marshal(id)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, IdentityFile+".tmp-*") // mode 0600
	if err != nil {
		return err
	}
	_, err = f.Write(append(raw, '\n'))
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), filepath.Join(dir, IdentityFile))
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return Sync(dir)
}

// Sync makes a file durable, or the entries of a directory.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
