package discover

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/datafile"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

const (
	// registryName is the table in which a directory namespace registers its tables.
	registryName = "__manifest"

	// maxNamespaces bounds those that a Finder remembers.
	maxNamespaces = 256
)

// namespace is a folder with a registry. It is never changed once it is read.
//
// A registered table has an alias: the locator that it would have if namespaces were folders. That of orders in the
// namespace shop is ROOT/shop/orders.lance.
type namespace struct {
	root     string
	commit   string            // of the registry
	locators map[string]string // by alias
	aliases  map[string]string // by locator
	children []string          // the namespaces in it, as folders
	err      error             // why the registry could not be read
}

// namespaces are those around a place, the innermost first.
type namespaces []*namespace

// generated matches the folder names that a namespace makes up, as 1a2b3c4d_shop$orders.
var generated = regexp.MustCompile(`^[0-9a-f]{8}_.`)

// owns reports whether a table's folder was made by the namespace.
func (n *namespace) owns(locator string) bool {
	rest, inside := strings.CutPrefix(locator, n.root+"/")
	if !inside || !generated.MatchString(rest) {
		return false
	}
	day, err := time.Parse("20060102", rest[:8])
	dated := err == nil && day.Year()/100 == 20 // as people name folders
	return !dated && (strings.Contains(rest, "$") || !strings.HasSuffix(rest, lance.Suffix) && !strings.Contains(rest, "/"))
}

// Lineage returns what the folders have in common that a namespace makes for one name: the alias that a table had when it
// was created. It is empty for a folder with another kind of name.
func Lineage(locator string) string {
	root, name := path.Split(locator)
	if !generated.MatchString(name) {
		return ""
	}
	return root + strings.ReplaceAll(name[len("1a2b3c4d_"):], "$", "/") + lance.Suffix
}

// describe says what the table at a locator is called, and why it is left alone if it is.
func (all namespaces) describe(locator string) Table {
	t := Table{Locator: locator}
	if strings.HasSuffix(locator, "/"+registryName) {
		t.Aside = isRegistry
		return t
	}
	for _, n := range all {
		switch alias := n.aliases[locator]; {
		case alias == locator:
			return t
		case alias != "":
			t.Alias = alias
			return t
		case n.err != nil:
			if t.Doubt = "its namespace cannot be read: " + n.err.Error(); n.owns(locator) {
				t.Aside = reason.TableSkipped.With(t.Doubt)
			}
		case n.owns(locator):
			t.Aside = deregistered
		}
	}
	return t
}

// namespace reads that of a folder. It is nil if the folder has no registry.
func (f *Finder) namespace(ctx context.Context, in tablefs.Folder, locator string) *namespace {
	f.mu.Lock()
	known := f.namespaces[locator]
	f.mu.Unlock()
	n, err := tablefs.InTime(ctx, tablefs.StoreTime, locator+"/"+registryName, func(ctx context.Context) (*namespace, error) {
		return readNamespace(ctx, in.In(registryName), locator, known)
	})
	switch {
	case lance.CodeOf(err) == lance.DatasetMissing:
		return nil
	case err != nil:
		n = &namespace{root: locator, err: err}
	case n != known:
		f.mu.Lock()
		if f.namespaces == nil || len(f.namespaces) >= maxNamespaces {
			f.namespaces = map[string]*namespace{}
		}
		f.namespaces[locator] = n
		f.mu.Unlock()
	}
	return n
}

// around reads the namespaces of the folders from a root down to the one that holds a locator.
func (f *Finder) around(ctx context.Context, top tablefs.Folder, root, locator string, turn func() error) (all namespaces, err error) {
	for _, name := range strings.Split(uri.UnescapePath(strings.TrimPrefix(locator, root)), "/")[1:] {
		if err := turn(); err != nil {
			return nil, err
		}
		if n := f.namespace(ctx, top, root); n != nil {
			if ctx.Err() != nil || lance.StoreDown(n.err) {
				return nil, cmp.Or(ctx.Err(), n.err)
			}
			all = append(namespaces{n}, all...)
		}
		top, root = top.In(name), uri.Below(root, name)
	}
	return all, nil
}

// readNamespace reads the newest version of a registry, unless that is the known one.
func readNamespace(ctx context.Context, in tablefs.Folder, root string, known *namespace) (*namespace, error) {
	return inspect.InLatest(ctx, in, func(object lance.Object, name lance.ManifestName) (*namespace, error) {
		table, err := lance.DecodeRegistry(ctx, object)
		n := &namespace{root: root, commit: name.Name + table.Stamp(), locators: map[string]string{}, aliases: map[string]string{}}
		if err == nil && known != nil && known.commit == n.commit {
			return known, nil
		}
		if err == nil {
			err = table.Each(func(path string, size int64) ([]byte, error) {
				return registryFile(ctx, in, tablefs.Entry{Path: path, Size: size})
			}, n.register)
		}
		if err != nil && !lance.IsIOError(err) && lance.CodeOf(err) == "" && ctx.Err() == nil {
			err = &lance.Error{Code: lance.Unsupported, Reason: err.Error()}
		}
		return n, err
	})
}

func (n *namespace) register(name, kind, location string) {
	location = path.Clean(location)
	switch {
	case kind == "namespace":
		n.children = append(n.children, uri.Below(n.root, name))
	case kind == "table" && fs.ValidPath(location) && location != ".":
		locator := uri.Below(n.root, location)
		alias, err := uri.Normalize(uri.Below(n.root, name+lance.Suffix))
		if err != nil { // it goes by its folder's name then
			alias = locator
		}
		n.locators[alias], n.aliases[locator] = locator, min(alias, cmp.Or(n.aliases[locator], alias))
	}
}

// registryFile reads all of a file. If its size is not known, a listing tells it.
func registryFile(ctx context.Context, in tablefs.Folder, f tablefs.Entry) ([]byte, error) {
	if !fs.ValidPath(f.Path) {
		return nil, fmt.Errorf("it names the file %s, which is not in its folder", safetext.ShortQuote(f.Path))
	}
	f, err := tablefs.WithSize(ctx, in, f)
	if err != nil {
		return nil, err
	}
	object, err := in.OpenFile(ctx, f)
	var data []byte
	if err == nil {
		defer object.Close()
		if object.Size() < 0 || object.Size() > datafile.MaxBytes {
			return nil, lance.TooMuch("%s is %d bytes long; the limit is %d", safetext.ShortQuote(f.Path), object.Size(), datafile.MaxBytes)
		}
		data = make([]byte, object.Size())
		err = object.ReadRange(ctx, data, 0)
	}
	if err != nil && !lance.EndedBy(ctx, err) && lance.CodeOf(err) == "" {
		err = &lance.Error{Code: lance.Unreadable, File: f.Path, Reason: "cannot read the file", Err: lance.WithoutPath(err)}
	}
	return data, err
}
