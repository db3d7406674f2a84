//go:build real && linux

package real

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// BenchmarkIdleCatalog counts the requests that idle tables cost their catalog: until each was read once, and then within
// the life of one key. The rule polls them three times in that.
func BenchmarkIdleCatalog(b *testing.B) {
	l := newLake(b)
	count, err := strconv.Atoi(cmp.Or(os.Getenv("LANCEMASTER_TABLES"), "10000"))
	l.check(err)
	l.createCopies(l.createTable("shop0/n0/t0", 10), count)
	l.launchCluster(maintainer)
	l.succeeds("settings", "set", "upkeep.interval=10m")
	began := time.Now()
	l.succeeds("catalog", "create", "lake", l.catalog.URL, withAPIKey)
	l.succeeds("keep", "lake/**", "--lag", "10m", "--keep-versions", "7d")
	programs.Eventually(b, time.Hour, func() string {
		if read := len(l.catalog.requests().vendings); read < count {
			return fmt.Sprintf("%d of %d tables were read", read, count)
		}
		return ""
	})
	first := l.catalog.requests()
	b.Logf("the first %s: %s", time.Since(began).Round(time.Second), first.since(catalogRequests{}))

	const used = realKeyLife - 30*time.Second // a key is not used to its very end
	l.awaitClock(time.Now().Add(used))
	idle := l.catalog.requests().since(first)
	b.Logf("the next %s: %s", used, idle)
	b.Log(l.command("status").Stdout)
	if idle.mostVendings > 1 {
		b.Error("an idle table has cost several vendings in the life of a key")
	}
}

// createCopies adds copies of a table until there are count, 100 in each namespace and 1,000 in each bucket.
func (l *lake) createCopies(tb *table, count int) {
	files := map[string][]byte{}
	for _, uri := range l.files(tb.address + "/") {
		bucket, key := bucketAndKey(uri)
		object, err := l.objects.GetObject(l.t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: key})
		l.check(err)
		files[strings.TrimPrefix(uri, tb.address)], err = io.ReadAll(object.Body)
		l.check(cmp.Or(err, object.Body.Close()))
	}
	for i := 1; i < count; i++ {
		name := fmt.Sprintf("shop%d/n%d/t%d", i/1000, i/100, i)
		if i%100 == 0 {
			l.createNamespaces(name)
		}
		location := decoded[struct{ Location string }](l.t, l.post("table", name, "declare", "{}")).Location
		for file, content := range files {
			bucket, key := bucketAndKey(location + file)
			_, err := l.objects.PutObject(l.t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: key, Body: bytes.NewReader(content)})
			l.check(err)
		}
	}
}

// requestSums are the requests of a time. Describes do not include vendings.
type requestSums struct{ lists, describes, vendings, mostVendings int }

func (s requestSums) String() string {
	return fmt.Sprintf("%d lists, %d describes and %d vendings, at most %d for one table", s.lists, s.describes, s.vendings, s.mostVendings)
}

func (r catalogRequests) since(before catalogRequests) requestSums {
	sums := requestSums{lists: r.lists - before.lists}
	for table, describes := range r.describes {
		vendings := r.vendings[table] - before.vendings[table]
		sums.describes += describes - before.describes[table] - vendings
		sums.vendings += vendings
		sums.mostVendings = max(sums.mostVendings, vendings)
	}
	return sums
}
