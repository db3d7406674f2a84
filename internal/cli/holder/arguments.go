package holder

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
)

// New returns the hold for tables as a user has written them. It is not taken yet, but its timeout runs already, since only a
// master can resolve a name.
func New(ctx context.Context, host *local.Host, remote local.Remote, request api.NewHold, timeout time.Duration) (*Hold, error) {
	h := &Hold{Timeout: timeout, Note: host.Warn}
	args := &arguments{host: host, remote: remote}
	for _, arg := range request.Tables {
		if _, err := h.await(ctx, func() (string, error) { return "", args.add(ctx, arg) }); err != nil {
			return nil, err
		}
	}
	// The masters come first. They stop their jobs, which would otherwise meet the files and fail.
	if len(args.names) > 0 {
		request.Tables = args.names
		h.Leases = append(h.Leases, &Journal{Master: args.master, Request: request, Note: host.Warn})
	}
	session := func() *local.Session { return &local.Session{Host: host, Remote: remote} }
	for _, p := range args.places {
		h.Leases = append(h.Leases, &Notice{Place: p, Session: session, Request: request, Note: host.Warn})
	}
	if len(args.places) > 0 {
		content := holdfile.Content{Holder: request.Holder, SinceMS: time.Now().UnixMilli()}
		h.Leases = append(h.Leases, &Files{Places: args.places, ID: request.ID, Content: content, Note: host.Warn})
	}
	return h, nil
}

// arguments sorts them into places and names.
type arguments struct {
	host   *local.Host
	remote local.Remote
	master *client.Client // nil until a name needs it
	namer  *api.Namer
	// mustExist says that no table is yet to come.
	mustExist bool

	places []Place
	names  []string
}

func (a *arguments) add(ctx context.Context, arg string) error {
	if strings.TrimSpace(arg) == "" { // a script's unset variable
		return exit.Usagef("TABLES is empty; name a table, or a folder of tables")
	}
	arg = a.host.ExpandHome(arg)
	first, _, _ := strings.Cut(arg, "/")
	isFolder := local.IsFolder(first) || local.IsFolder(first+lance.Suffix)
	switch {
	case catalog.IsHTTP(arg):
		return exit.Usagef("a table of a REST catalog is held through a master; name it as CATALOG/NAME, and give --addr")
	case uri.IsAddress(arg), filepath.IsAbs(arg), first == ".", first == "..":
		return a.addPlace(arg)
	case isFolder && strings.HasSuffix(strings.TrimSuffix(arg, "/"), lance.Suffix) && local.IsFolder(arg):
		return a.addPlace(arg)
	case a.remote.Named():
	case isFolder:
		return a.addPlace(arg)
	case local.Listens(ctx, local.DefaultAddress):
	case strings.HasSuffix(arg, lance.Suffix):
		return a.addPlace(arg)
	case a.mustExist:
		return exit.Usagef("there is no folder %s, and no master at %s that could know it as a name; check the path, or give a master with --addr", arg, local.DefaultAddress)
	default:
		return exit.Usagef("there is no folder %s, and no master at %s that could know it as a name; give a master with --addr, or write ./%s for a folder that is yet to come",
			arg, local.DefaultAddress, arg)
	}
	isCatalog, err := a.isCatalog(ctx, first)
	switch {
	case err != nil && isFolder:
		return ambiguous(arg, err)
	case err != nil:
		return err
	case isCatalog: // CATALOG/NAME means that, whatever files there are
	case isFolder:
		return a.addPlace(arg)
	case (&rule.Rule{Tables: arg}).Pattern():
		arg, err = a.namer.Wildcard(ctx, arg)
	default:
		arg, err = a.namer.Table(ctx, arg)
	}
	if err == nil {
		a.names = append(a.names, arg)
	}
	return err
}

// ambiguous explains that the master had to be asked about a folder. An outage stays one, and so is awaited.
func ambiguous(arg string, err error) error {
	const doubt = "%s may be a folder or a catalog's name"
	p, ok := errors.AsType[*api.Problem](err)
	if what, _ := outage(err); !ok || what == "" {
		return exit.With(exit.Failed, doubt+", and the master cannot tell: %v", arg, err).Next("write ./" + arg + " for the folder")
	}
	p.Detail += fmt.Sprintf("; "+doubt+", so write ./%s if you mean the folder", arg, arg)
	return p
}

func (a *arguments) addPlace(arg string) error {
	place, err := parsePlace(arg)
	a.places = append(a.places, place)
	return err
}

func (a *arguments) isCatalog(ctx context.Context, name string) (_ bool, err error) {
	if a.master == nil {
		if a.master, err = a.remote.Connect(); err != nil {
			return false, err
		}
		a.namer = &api.Namer{Master: a.master}
	}
	all, err := a.namer.Catalogs(ctx)
	return slices.ContainsFunc(all, func(c *catalog.Catalog) bool { return c.Name == name }), err
}
