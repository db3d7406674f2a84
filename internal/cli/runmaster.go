package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// probeTime is how long a master that nobody has named may take to say which folders it serves.
const probeTime = 15 * time.Second

// findMaster connects to the master that serves the folder, or starts one. While another run has the journal, it waits.
func (r *runner) findMaster(ctx context.Context) error {
	if r.cmd.Flags().Changed("addr") || r.getenv("LANCEMASTER_ADDR", "") != "" {
		return r.useNamedMaster(ctx)
	}
	root, data, err := r.journal()
	if err != nil {
		return err
	}
	first := !isFolder(data)
	if found, err := r.useUp(ctx, data); found || err != nil {
		return err
	}
	if r.local.data == "" {
		if found, err := r.useDefaultMaster(ctx, data, first); found || err != nil {
			return err
		}
	}
	if first && r.dryRun {
		if r.scratch, err = os.MkdirTemp("", "lancemaster-preview-"); err != nil {
			return err
		}
		data = r.scratch
	}
	for said := false; ; said = true {
		err := r.startMaster(ctx, root, data) // which waits a moment for the lock
		if _, busy := errors.AsType[*datadir.InUseError](err); !busy || ctx.Err() != nil {
			return err
		}
		if found, err := r.useUp(ctx, data); found || err != nil { // it may have been starting
			return err
		}
		if !said {
			r.note("another run has the journal in %s; waiting for it", data)
		}
	}
}

// journal returns the folder that the run's own master would serve, and its data directory.
func (r *runner) journal() (root folder, data string, err error) {
	above := func(f folder) folder {
		if parent, ok := f.parent(); ok && f.isTable() {
			return parent
		}
		return f
	}
	if r.local.data != "" {
		return above(r.folder), r.local.data, nil
	}
	root, found, err := r.nearestJournal(above(r.folder))
	if target := r.folder.resolved(); err == nil && (!found || root != r.folder) {
		if behind, found, _ := r.nearestJournal(above(target)); found && behind != root.resolved() {
			root, r.folder = behind, target
		}
	}
	if err != nil {
		return "", "", err
	}
	if inner, journal := r.journalBelow(r.folder); inner != "" {
		return "", "", usagef("%s has a journal of its own, whose rules this run would not follow; run there, or remove %s", inner, journal)
	}
	data, err = r.journalOf(root)
	return root, data, err
}

// useNamedMaster connects to the master at --addr.
func (r *runner) useNamedMaster(ctx context.Context) error {
	c, err := r.connect()
	if err != nil {
		return err
	}
	addresses, _ := client.ParseAddresses(r.addr) // connect has checked them; a URL may have a password
	r.result.Master = strings.Join(addresses, ",")
	served, err := r.use(ctx, c)
	if err == nil && !served {
		err = &statusError{
			status: exitFailed, message: fmt.Sprintf("the master at %s has no catalog with %s in it", r.result.Master, r.folder),
			next: "add one with lancemaster catalog create, or run without " + r.access.source("addr"),
		}
	}
	return err
}

// useUp connects to a lancemaster up that has the journal.
func (r *runner) useUp(ctx context.Context, data string) (found bool, _ error) {
	if noted, err := os.ReadFile(filepath.Join(data, datadir.AddressFile)); err == nil {
		found, _ = r.probe(ctx, strings.TrimSpace(string(noted)), true) // else it was killed, and has left the file
	}
	return found, ctx.Err()
}

// useDefaultMaster connects to a master at the default address that serves the folder. Its rules and those of a journal do
// not know of each other, so a person has to choose between them.
func (r *runner) useDefaultMaster(ctx context.Context, data string, first bool) (found bool, _ error) {
	found, err := r.probe(ctx, defaultAddress, false)
	choose := fmt.Sprintf("use that master with --addr %s, or run apart from it with --data %s", defaultAddress, safetext.Quoted(data))
	switch {
	case found && !first:
		return false, &statusError{status: exitFailed, message: fmt.Sprintf("the master at %s serves %s, which has a journal of its own, too", defaultAddress, r.folder), next: choose}
	case err != nil && first && ctx.Err() == nil:
		return false, &statusError{status: exitFailed, message: fmt.Sprintf("a master at %s may serve %s, but does not say so: %v", defaultAddress, r.folder, err), next: choose}
	}
	return found, ctx.Err()
}

// probe uses the master at an address, if there is one that serves the folder.
func (r *runner) probe(ctx context.Context, address string, plain bool) (found bool, _ error) {
	if !listens(ctx, address) {
		return false, nil
	}
	r.addr, r.plain = address, plain
	c, err := r.connect()
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	if found, err = r.use(ctx, c); found {
		r.result.Master = address
	}
	return found, err
}

// listens saves the client's retries where there is no master.
func listens(ctx context.Context, address string) bool {
	network := "tcp"
	if socket, is := strings.CutPrefix(address, "unix:"); is {
		network, address = "unix", socket
	}
	conn, err := (&net.Dialer{Timeout: probeTime}).DialContext(ctx, network, address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err == nil
}

// use makes a master the run's, if one of its catalogs has the folder, also by way of a link.
func (r *runner) use(ctx context.Context, c *client.Client) (served bool, err error) {
	all, err := c.Catalogs(ctx)
	for _, at := range []folder{r.folder, r.folder.resolved()} {
		for _, catalog := range all.Catalogs {
			for _, root := range []folder{folder(catalog.Root), folder(catalog.Root).resolved()} {
				if inside, ok := uri.Rebase(string(at), string(root), catalog.Root); ok && root != "" && len(catalog.Root) > len(r.catalog.Root) {
					r.master, r.catalog, r.folder = c, catalog, folder(inside)
				}
			}
		}
	}
	if r.master == nil {
		c.Close()
	}
	return r.master != nil, err
}

// startMaster starts the run's own. Its worker starts only once there is work.
func (r *runner) startMaster(ctx context.Context, root folder, data string) error {
	log, level, err := r.logger(r.local)
	if err != nil {
		return err
	}
	r.log = log
	r.local.data = data
	own, err := app.StartSingle(ctx, app.SingleOptions{Tables: root.String(), DataDir: data, Listen: app.AnyPort, Logger: log, LogLevel: level, OnDemand: true})
	if err != nil {
		return err
	}
	go func() {
		select {
		case err := <-own.Done():
			r.stop(fmt.Errorf("the master cannot go on: %w", err))
		case <-ctx.Done():
		}
	}()
	r.own, r.addr, r.plain = own, own.Addrs().HTTP, true
	c, err := r.connect()
	if err != nil {
		return err
	}
	if _, err := r.use(ctx, c); err != nil {
		return err
	}
	if err := r.noteOrigin(data, folder(r.catalog.Root)); err != nil {
		return err
	}
	return r.checkStore(ctx, c, r.catalog.Name)
}
