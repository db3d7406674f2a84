package holdfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// onDisk is a table's folder. No link leads a write out of it, so root can hold the table of any user.
type onDisk string

// Write rewrites a file in place. That sets its time by the clock of the file system, and needs no room on a full disk.
func (d onDisk) Write(_ context.Context, name string, content []byte) error {
	table, err := os.OpenRoot(string(d))
	if err != nil {
		return err
	}
	defer table.Close()
	file, err := table.OpenFile(name, os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		file, err = create(table, name)
	}
	if err != nil {
		return d.explain(err, "a lease file", path.Dir(Folder))
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Close())
}

// explain gives a denied write its next step.
func (d onDisk) explain(err error, what, folder string) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	step := remedy.Do("run this as the table's owner, or let this user write " + filepath.Join(string(d), folder) + " and its subfolders")
	return errors.New(step.After(fmt.Sprintf("user %d may not write %s there", os.Geteuid(), what)))
}

// Create links a finished file to its name, which fails if that is taken.
func (d onDisk) Create(_ context.Context, name string, content []byte) error {
	return d.publish(name, content, func(table *os.Root, draft string) error {
		err := table.Link(draft, name)
		if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM) { // a file system without hard links
			return writeSynced(table, name, content)
		}
		return err
	})
}

// Replace renames a finished file.
func (d onDisk) Replace(_ context.Context, name string, content []byte) error {
	return d.publish(name, content, func(table *os.Root, draft string) error { return table.Rename(draft, name) })
}

// publish writes a draft among the lease files, where no Lance looks and where workers remove what a kill has left.
func (d onDisk) publish(name string, content []byte, move func(table *os.Root, draft string) error) error {
	table, err := os.OpenRoot(string(d))
	if err != nil {
		return err
	}
	defer table.Close()
	draft := path.Join(Folder, NewID()+".draft")
	defer table.Remove(draft) //nolint:errcheck // a rename has taken it away
	if err := writeSynced(table, draft, content); err != nil {
		return d.explain(err, "a file", path.Dir(Folder))
	}
	if err = makeFolders(table, path.Dir(name)); err == nil {
		err = move(table, draft)
	}
	if err != nil {
		return d.explain(err, name, path.Dir(path.Dir(name)))
	}
	for _, folder := range []string{path.Dir(name), path.Dir(path.Dir(name)), "."} {
		if opened, err := table.Open(folder); err == nil {
			_ = opened.Sync() // not each file system can
			_ = opened.Close()
		}
	}
	return nil
}

func writeSynced(table *os.Root, name string, content []byte) error {
	file, err := create(table, name)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		_ = table.Remove(name) // the first error is the one to tell
	}
	return err
}

// Remove leaves the folder, in which a worker may be about to write.
func (d onDisk) Remove(_ context.Context, name string) error {
	table, err := os.OpenRoot(string(d))
	if err != nil {
		return err
	}
	defer table.Close()
	return table.Remove(name)
}

// create makes a file and the folders around it. They get the owner and the permissions of the table, whatever the umask is.
func create(table *os.Root, name string) (*os.File, error) {
	if err := makeFolders(table, path.Dir(name)); err != nil {
		return nil, err
	}
	model, err := table.Stat(".")
	if err != nil {
		return nil, err
	}
	file, err := table.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		imitate(file, model, 0o644)
	}
	return file, err
}

func makeFolders(table *os.Root, folder string) error {
	if folder == "." {
		return nil
	}
	if err := makeFolders(table, path.Dir(folder)); err != nil {
		return err
	}
	model, err := table.Stat(".")
	if err != nil {
		return err
	}
	err = table.Mkdir(folder, model.Mode().Perm())
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	made, err := table.OpenFile(folder, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	imitate(made, model, model.Mode()&(fs.ModePerm|fs.ModeSetgid))
	return made.Close()
}

// imitate does what this user and the file system allow: only root can give a file away.
func imitate(file *os.File, model fs.FileInfo, mode fs.FileMode) {
	if stat, ok := model.Sys().(*syscall.Stat_t); ok && file.Chown(int(stat.Uid), int(stat.Gid)) != nil {
		_ = file.Chown(-1, int(stat.Gid))
	}
	_ = file.Chmod(mode)
}
