package upkeep

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// notified has tables polled soon. However often they are written, there is time for jobs between two polls. It returns how
// many of them are under a rule.
func (r *run) notified(locators []string) (ruled int) {
	var unknown []string
	r.mu.Lock()
	p, now := r.places, r.cfg.Now()
	for _, locator := range locators {
		if t := cmp.Or(r.tables[locator], r.byName[locator]); t == nil {
			unknown = append(unknown, locator)
		} else {
			r.pollBy(t, times.Later(now, t.Polled.Add(soonestPoll)))
			ruled++
		}
	}
	r.mu.Unlock()
	unknown = slices.DeleteFunc(unknown, func(locator string) bool { return r.inTable(p, locator) })
	plain := slices.DeleteFunc(slices.Clone(unknown), func(locator string) bool { return strings.HasSuffix(locator, lance.Suffix) })
	unknown = slices.DeleteFunc(unknown, func(locator string) bool { return !p.listable(locator) })
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, locator := range plain { // only a listing tells its name
		c := catalog.Above(p.catalogs, locator)
		hasRules := slices.ContainsFunc(p.rules, func(rule *rule.Rule) bool { return strings.HasPrefix(rule.Tables, c.Name+"/") })
		if hasRules && len(r.noticed) < maxAbsent && r.noticed[locator].IsZero() {
			put(&r.noticed, locator, now)
			r.listSoon(job.Target{Catalog: c.Name, Locator: locator})
			r.discoverer.send()
		}
	}
	for _, locator := range unknown[:min(len(unknown), max(maxAbsent-r.absent, 0))] {
		if t := r.admit(locator, "", now); t != nil {
			r.setAbsent(t, true)
			ruled++
		}
	}
	return ruled
}

// listable reports whether a listing would find a table under a rule at a locator. It does not look behind links, where a
// table has another name, and perhaps another rule.
func (p places) listable(locator string) bool {
	target, _, rule := p.ruled(locator, "")
	root := p.catalog(target.Catalog).Root
	below := strings.TrimPrefix(locator, root)
	if rule == nil || !strings.HasSuffix(locator, lance.Suffix) {
		return false
	}
	if !local(locator) {
		return true
	}
	top, _ := uri.LocalPath(root)
	top, _ = filepath.EvalSymlinks(top) // empty if it fails
	path, _ := uri.LocalPath(locator)
	path, err := filepath.EvalSymlinks(path)
	return err == nil && path == top+uri.UnescapePath(below)
}

// inTable reports whether a dataset is in no catalog, or is a part of something else: a branch, a worker's scratch table, a
// namespace's registry. Its commits cause notices, too.
func (r *run) inTable(p places, locator string) bool {
	c := catalog.Above(p.catalogs, locator)
	if c == nil {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	at := c.Root
	for _, name := range strings.Split(strings.TrimPrefix(locator, c.Root), "/")[1:] {
		if at != c.Root && (strings.HasSuffix(at, lance.Suffix) || r.tables[at] != nil) || slices.Contains(ownFolders, name) {
			return true
		}
		at += "/" + name
	}
	return false
}

// ownFolders are those in which Lance or a worker has datasets of its own.
var ownFolders = []string{"__manifest", "tree", "_indices", "_lancemaster_probe"}
