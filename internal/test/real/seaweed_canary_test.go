//go:build real && linux

package real

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// canary looks for secrets in all that lancemaster has written or shows.
type canary struct {
	*lake
	secrets map[string]string // what each one is
	leaks   []string
}

// checkCanary fails the test if a secret has leaked. Temporary files and the processes of jobs are seen only during a job.
func (l *lake) checkCanary() {
	l.t.Helper()
	for _, leak := range l.findLeaks() {
		l.t.Error(leak)
	}
}

func (l *lake) findLeaks() []string {
	c := &canary{lake: l, secrets: map[string]string{maintainer.secret: "the catalog's key", spectator.secret: "the catalog's key"}}
	if l.cluster != nil {
		l.printState()
	}
	for _, token := range l.catalog.issuedTokens() {
		c.secrets[token] = "an OAuth token"
	}
	for _, key := range l.catalog.vended() {
		c.secrets[key.id] = "the id of a vended key"
		c.secrets[key.secret] = "the secret of a vended key"
		c.secrets[key.token] = "the token of a vended key"
	}
	for _, output := range l.outputs {
		c.search("the output of "+output.command, []byte(output.text))
	}
	for _, p := range l.processes {
		c.search("the log of "+p.Name, []byte(p.Out()))
		if p.Running() {
			c.searchArguments(p.Name, p.Pid())
		}
	}
	c.searchFiles(filepath.Dir(l.folder))
	if l.alsoSearched != "" {
		c.searchFiles(l.alsoSearched)
	}
	c.searchObjects()
	slices.Sort(c.leaks)
	return slices.Compact(c.leaks)
}

// printState adds the metrics, the catalogs and the jobs to the outputs.
func (l *lake) printState() {
	for i, address := range l.cluster.addresses {
		if l.cluster.masters[i].Running() {
			status, text := l.fetch(http.MethodGet, "http://"+address+"/metrics", "", "")
			if status != http.StatusOK {
				l.t.Errorf("/metrics answers %d: %s", status, text)
			}
			l.outputs = append(l.outputs, output{"GET /metrics", text})
		}
	}
	l.succeeds("catalog", "list", "-o", "json")
	l.command("table", "list", "-o", "json")
	for _, j := range decoded[api.Jobs](l.t, l.succeeds("job", "list", "--limit", "1000", "-o", "json")).Jobs {
		l.succeeds("job", "explain", fmt.Sprint(j.ID), "-o", "json")
		l.succeeds("job", "history", fmt.Sprint(j.ID), "-o", "json")
	}
}

func (c *canary) search(place string, content []byte) {
	for secret, kind := range c.secrets {
		if bytes.Contains(content, []byte(secret)) {
			c.leaks = append(c.leaks, kind+" is in "+place)
		}
	}
}

// searchArguments searches those of a process and its descendants, which may end meanwhile.
func (c *canary) searchArguments(name string, pid int) {
	arguments, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	c.search("the arguments of "+name, arguments)
	for _, child := range children(c.t, pid) {
		c.searchArguments("a child of "+name, child)
	}
}

// searchFiles searches all folders below a root but the server's. The test's own has data, TMPDIR, HOME and working directories.
func (c *canary) searchFiles(root string) {
	c.check(filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if path == c.folder {
			return fs.SkipDir
		}
		if err == nil && entry.Type().IsRegular() {
			var content []byte
			content, err = os.ReadFile(path) //nolint:gosec // the folders are the test's own
			c.search("the file "+path, content)
		}
		if errors.Is(err, fs.ErrNotExist) { // a job has ended
			return nil
		}
		return err
	}))
}

func (c *canary) searchObjects() {
	for _, name := range c.buckets {
		for _, uri := range c.files("s3://" + name) {
			bucket, key := bucketAndKey(uri)
			object, err := c.objects.GetObject(c.t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: key})
			if _, deleted := errors.AsType[*types.NoSuchKey](err); deleted {
				continue
			}
			c.check(err)
			content, err := io.ReadAll(object.Body)
			c.check(errors.Join(err, object.Body.Close()))
			c.search("the object "+uri, content)
		}
	}
}

// The controls: the canary finds each kind of secret in each kind of place, and the proxy ends a key.
func TestSeaweedControls(t *testing.T) {
	t.Parallel()
	l := newLake(t)
	tb := l.createTable("shop/eu/items", 100)
	l.launchCluster(maintainer)
	l.catalog.keyLife.Store(1)
	l.fetch(http.MethodPost, l.catalog.URL+"/v1/table/shop$eu$items/describe", maintainer.apiKey(), `{"vend_credentials": true}`)
	key := l.catalog.vended()[0]
	l.checkCanary()

	env := slices.Concat(tb.lanceEnv, []string{"AWS_ACCESS_KEY_ID=" + key.id, "AWS_SECRET_ACCESS_KEY=" + key.secret, "AWS_SESSION_TOKEN=" + key.token})
	if r := programs.Run(t, env, python, tb.command("health")...); r.Code == 0 || len(l.store.expiredRequests()) == 0 || !l.store.hasSeen(key.id) {
		t.Errorf("the proxy has not noticed an expired key: %s", r)
	}

	l.command("settings", "set", key.id+"=1")
	l.succeeds("catalog", "create", "careless", "s3://shop/"+key.id, "--option", "endpoint="+decoy(t), "--option", "allow_http=true")
	must(t, os.WriteFile(filepath.Join(l.home, "key"), []byte(maintainer.apiKey()), 0o600))
	tb.script(fmt.Sprintf("lance.dataset(uri).update_config({'token': %q})", key.token))
	careless := programs.Launch(t, "careless", nil, python, "-c", "import sys, time; print(sys.argv[1], flush=True); time.sleep(3600)", key.secret)
	t.Cleanup(careless.Kill)
	careless.ExpectLine(`\n`)
	l.processes = append(l.processes, careless)
	leaks := strings.Join(l.findLeaks(), "\n")
	for _, want := range []string{
		"the id of a vended key is in the output of settings set",
		"the id of a vended key is in the output of catalog list",
		"the id of a vended key is in the file " + filepath.Dir(l.folder), // the journal
		"the catalog's key is in the file " + l.home,
		"the token of a vended key is in the object " + tb.address,
		"the secret of a vended key is in the log of careless",
		"the secret of a vended key is in the arguments of careless",
	} {
		if !strings.Contains(leaks, want) {
			t.Errorf("the canary has missed that %s; it has found:\n%s", want, leaks)
		}
	}
}
