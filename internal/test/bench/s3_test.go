//go:build bench

package bench

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// ServeHTTP answers what masters ask of S3: ListObjectsV2, HEAD and ranged GET. It checks no signature.
func (l *lake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/lake"), "/")
	if key == "" {
		_, _ = w.Write(l.list(r.URL.Query())) // a killed master takes no answer
		return
	}
	if o, found := l.object(key, r.Method); found {
		w.Header().Set("Content-Type", "application/octet-stream")
		http.ServeContent(w, r, "", o.written, bytes.NewReader(o.data))
	} else {
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	}
}

// tableOf returns nil for a key outside of all tables.
func (l *lake) tableOf(key string) (t *table, folder string) {
	name, _, inside := strings.Cut(key, lance.Suffix+"/")
	folder = folderOf(name)
	if t = l.tables[folder]; t == nil && inside && name >= quietName(0) && name < quietName(l.quiet) {
		l.counts.requests++
		return l.mirror, folder
	}
	return t, folder
}

func (l *lake) object(key, method string) (object, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t, folder := l.tableOf(key)
	if t == nil {
		return object{}, false
	}
	i, found := t.find(strings.TrimPrefix(key, folder))
	switch {
	case !found:
		return object{}, false
	case method != http.MethodGet:
	case t != l.mirror:
		l.read[folder] = cmp.Or(l.read[folder], time.Now())
	case i == l.newestOfMirror() && !l.sampled[folder]:
		l.counts.readings++
	}
	return t.objects[i], true
}

// newestOfMirror is the place of its newest manifest, whose name sorts first.
func (l *lake) newestOfMirror() int {
	i, _ := l.mirror.find(lance.VersionsDir)
	return i
}

// list has the files within a table, and the folders above the tables. A continuation token is the next key.
func (l *lake) list(q url.Values) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	prefix := q.Get("prefix")
	from := cmp.Or(q.Get("continuation-token"), prefix)
	left, _ := strconv.Atoi(cmp.Or(q.Get("max-keys"), "1000")) // the client sends a number
	page := []byte("<ListBucketResult>")
	add := func(key, format string, more ...any) bool {
		if !strings.HasPrefix(key, prefix) {
			return false
		}
		if left--; left < 0 {
			format, more = "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", nil
		}
		page = fmt.Appendf(page, format, append([]any{key}, more...)...)
		return left >= 0
	}
	if t, folder := l.tableOf(prefix); t != nil {
		first, _ := t.find(strings.TrimPrefix(from, folder))
		for _, o := range t.objects[first:] {
			if !add(folder+o.key, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>", o.size, o.written.UTC().Format(time.RFC3339)) {
				break
			}
		}
	} else {
		all := busyTables + l.quiet
		seek := func(after int) int {
			if after+1 < all && l.folder(after+1) >= from {
				return after + 1
			}
			return sort.Search(all, func(n int) bool { return l.folder(n) >= from })
		}
		for i := seek(all); i < all; i = seek(i) {
			name, _, _ := strings.Cut(strings.TrimPrefix(l.folder(i), prefix), "/")
			if !strings.HasPrefix(l.folder(i), prefix) || !add(prefix+name+"/", "<CommonPrefixes><Prefix>%s</Prefix></CommonPrefixes>") {
				break
			}
			from = prefix + name + "/\xff"
		}
	}
	return append(page, "</ListBucketResult>"...)
}
