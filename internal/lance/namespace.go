package lance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

const (
	// registryName is the table in which a directory namespace registers its tables.
	registryName = "__manifest"
	// deregisteredName marks a table that a namespace without a registry has let go.
	deregisteredName = ".lance-deregistered"

	registryFlags = "lance.namespace.manifest.reader_feature_flags"
	escapedIDs    = 1 // the only flag so far: % and $ in a name are percent-encoded

	// maxNamespaces bounds those that a Reader remembers.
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
	return !dated && (strings.Contains(rest, "$") || !strings.HasSuffix(rest, Suffix) && !strings.Contains(rest, "/"))
}

// Lineage returns what the folders have in common that a namespace makes for one name: the alias that a table had when it
// was created. It is empty for a folder with another kind of name.
func Lineage(locator string) string {
	root, name := path.Split(locator)
	if !generated.MatchString(name) {
		return ""
	}
	return root + strings.ReplaceAll(name[len("1a2b3c4d_"):], "$", "/") + Suffix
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
func (r *Reader) namespace(ctx context.Context, in folder, locator string) *namespace {
	r.mu.Lock()
	known := r.namespaces[locator]
	r.mu.Unlock()
	n, err := inTime(ctx, storeTime, locator+"/"+registryName, func(ctx context.Context) (*namespace, error) {
		return readNamespace(ctx, in.in(registryName), locator, known)
	})
	switch {
	case CodeOf(err) == DatasetMissing:
		return nil
	case err != nil:
		n = &namespace{root: locator, err: err}
	case n != known:
		r.mu.Lock()
		if r.namespaces == nil || len(r.namespaces) >= maxNamespaces {
			r.namespaces = map[string]*namespace{}
		}
		r.namespaces[locator] = n
		r.mu.Unlock()
	}
	return n
}

// around reads the namespaces of the folders from a root down to the one that holds a locator.
func (r *Reader) around(ctx context.Context, top folder, root, locator string, turn func() error) (all namespaces, err error) {
	for _, name := range strings.Split(uri.UnescapePath(strings.TrimPrefix(locator, root)), "/")[1:] {
		if err := turn(); err != nil {
			return nil, err
		}
		if n := r.namespace(ctx, top, root); n != nil {
			if ctx.Err() != nil || StoreDown(n.err) {
				return nil, cmp.Or(ctx.Err(), n.err)
			}
			all = append(namespaces{n}, all...)
		}
		top, root = top.in(name), uri.Below(root, name)
	}
	return all, nil
}

// readNamespace reads the newest version of a registry, unless that is the known one.
func readNamespace(ctx context.Context, in folder, root string, known *namespace) (*namespace, error) {
	return inLatest(ctx, in, func(object Object, name manifestName) (*namespace, error) {
		var o outliner
		manifest := fields{}
		_, message, err := openManifest(ctx, object)
		if err == nil {
			err = message.walk(func(field int32) bool { return field <= 19 }, func(field int32, v value) error {
				v.bytes = slices.Clone(v.bytes)
				manifest[field] = append(manifest[field], v)
				return nil
			})
		}
		n := &namespace{root: root, commit: name.name + manifest.text(7), locators: map[string]string{}, aliases: map[string]string{}}
		if err == nil && known != nil && known.commit == n.commit {
			return known, nil
		}
		if err == nil {
			err = cmp.Or(n.read(ctx, in, &o, manifest), o.err)
		}
		if err != nil && !isIOError(err) && CodeOf(err) == "" && ctx.Err() == nil {
			err = &Error{Code: Unsupported, Reason: err.Error()}
		}
		return n, err
	})
}

func (n *namespace) read(ctx context.Context, in folder, o *outliner, manifest fields) error {
	flags := 0
	for _, pair := range manifest[19] {
		if f := o.fields(pair); f.text(1) == registryFlags {
			var err error
			if flags, err = strconv.Atoi(f.text(2)); err != nil || flags&^escapedIDs != 0 {
				return fmt.Errorf("it needs the features %s of a newer Lance", quote(f.text(2)))
			}
		}
	}
	if manifest.number(9)&(1<<fragmentTree) != 0 {
		return errors.New("it uses fragment trees")
	}
	table := registry{in: in, o: o, ids: map[string]int32{}}
	for _, v := range manifest[1] {
		if f := o.fields(v); signed(f.number(4)) < 0 {
			table.ids[f.text(2)], _ = f.last(3).int32() // 0 if it is left out
		}
	}
	for _, fragment := range manifest[2] {
		rows, err := table.rows(ctx, o.fields(fragment), "object_id", "object_type", "location")
		if err != nil {
			return err
		}
		for _, row := range rows {
			id := strings.ReplaceAll(row[0], "$", "/")
			if flags&escapedIDs != 0 {
				id = uri.UnescapePath(id)
			}
			n.register(id, row[1], row[2])
		}
	}
	return nil
}

func (n *namespace) register(name, kind, location string) {
	location = path.Clean(location)
	switch {
	case kind == "namespace":
		n.children = append(n.children, uri.Below(n.root, name))
	case kind == "table" && fs.ValidPath(location) && location != ".":
		locator := uri.Below(n.root, location)
		alias, err := uri.Normalize(uri.Below(n.root, name+Suffix))
		if err != nil { // it goes by its folder's name then
			alias = locator
		}
		n.locators[alias], n.aliases[locator] = locator, min(alias, cmp.Or(n.aliases[locator], alias))
	}
}
