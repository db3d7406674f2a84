//go:build real && linux

package real

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// pin starts a pinned command that runs until it is ended.
func (tb *table) pin(table string, flags ...string) *programs.Process {
	tb.t.Helper()
	const script = `trap 'exit 9' TERM; echo "reading $LANCEMASTER_PIN_NAME $LANCEMASTER_PIN_VERSION $LANCEMASTER_PIN_URI"; while :; do sleep 0.1; done`
	p := programs.Launch(tb.t, "pin", tb.env, programs.Path(tb.t, "lancemaster"), slices.Concat([]string{"pin", table}, flags, []string{"--", "sh", "-c", script})...)
	p.ExpectLine("reading ")
	return p
}

func endPin(t *testing.T, pin *programs.Process, status int, text string) {
	t.Helper()
	pin.Signal(syscall.SIGTERM)
	pin.Wait(patience)
	if pin.ExitCode() != status || !strings.Contains(pin.Out(), text) {
		t.Errorf("the pin ends with %d: %s", pin.ExitCode(), pin.Out())
	}
}

func (tb *table) awaitPins(done func(list string) bool) {
	tb.t.Helper()
	await.Until(tb.t, patience, "the pins", func() bool { return done(tb.answers(0, "pin list "+tb.address)) })
}

const overwrite = `
import pyarrow as pa
lance.write_dataset(pa.table({"id": [0]}), uri, mode="overwrite")
`

// Three commands lose their leases at once: one is killed, and two sleep. A run removes their pins, and a cleanup one's version.
func TestPinsThatLapse(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"files", "s3"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			var s3 *programs.S3
			if store == "s3" {
				s3 = programs.LaunchS3(t)
			}
			tb := newTable(t, 100, s3)
			tb.env = slices.Concat([]string{"XDG_STATE_HOME=" + t.TempDir()}, tb.lanceEnv)
			unlucky := tb.pin(tb.address, "--as", "unlucky")
			tb.script(overwrite)
			killed, lucky := tb.pin(strings.TrimSuffix(tb.address, ".lance")), tb.pin(tb.address, "--as", "lucky")
			tb.answers(3, "pin release "+tb.address+" lucky", "in use by sh on")
			run := "run " + strings.TrimSuffix(tb.address, "/items.lance") + " --python " + python

			killed.Kill()
			lucky.Signal(syscall.SIGSTOP)
			unlucky.Signal(syscall.SIGSTOP)
			tb.awaitPins(func(list string) bool { return strings.Count(list, "lapsed") == 3 })
			tb.answers(0, run, "removed the lapsed pins lucky, pin-")
			tb.script("import datetime\nlance.dataset(uri).cleanup_old_versions(datetime.timedelta(0))")
			lucky.Signal(syscall.SIGCONT)
			unlucky.Signal(syscall.SIGCONT)

			lucky.ExpectLine("it is back, and version 2 is whole")
			unlucky.ExpectLine("has lost its version")
			tb.script(`assert lance.dataset(uri, "lucky").count_rows() == 1`)
			endPin(t, lucky, 9, "reading lucky 2 "+tb.address)
			endPin(t, unlucky, 7, "no version 1")
			tb.answers(0, "pin list "+tb.address, "no pins")
		})
	}
}

// A worker changes the pins of a table that is named through its master, and a poll removes the lapsed ones that no clone needs.
func TestPinsThroughAMaster(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 100, nil)
	tb.script(`lance.dataset(uri).tags.create("mine", 1)` + overwrite)
	up := tb.up()
	tb.answers(0, "pin local/items --as cloned --for 1s", "pinned version 2 as cloned")
	tb.script(`lance.dataset(uri).shallow_clone(db + "/copy.lance", 2)` + overwrite)
	tb.answers(0, "pin local/items --as brief --for 1s --version mine", "pinned version 1 as brief")
	tb.answers(0, "pin local/items --as long --for 1d -o json", `"version": 3`)
	tb.answers(0, "pin extend local/items long --for 90d", "the pin long keeps version 3")
	tb.answers(3, "pin local/items --as mine --for 1d", "that is no pin", "choose another name")
	tb.answers(3, "pin release local/items none", "has no pin none")

	tb.answers(0, "keep local/items")

	await.Until(t, patience, "the poll", func() bool {
		return strings.Contains(tb.answers(0, "job list -o wide"), "removed the lapsed pin brief; kept the lapsed pin cloned")
	})
	tb.answers(0, "pin list local/items", "cloned 2 lapsed", "long 3 active")
	tb.answers(3, "pin release local/items cloned", "a clone or a branch needs version 2")
	tb.answers(0, "pin release local/items cloned --force", "released the pin cloned")
	running := tb.pin("local/items", "--as", "long")
	tb.answers(0, "pin list local/items", "long 3 running", "sh on")
	endPin(t, running, 9, "reading long 3 "+tb.address)
	tb.answers(0, "pin release local/items long")
	tb.script(`assert list(lance.dataset(uri).tags.list()) == ["mine"]`)
	tb.answers(0, "table list", "healthy")
	up.Terminate()
}

// This machine has no key, and no master runs.
func TestAPinWithAVendedKey(t *testing.T) {
	t.Parallel()
	s3 := programs.LaunchS3(t)
	const serve = `
import os, signal, sys, time, lance, pyarrow as pa
from lance.namespace import DirectoryNamespace, RestAdapter
properties = {"storage." + name.lower(): value for name, value in os.environ.items() if name.startswith("AWS_") and "FILE" not in name}
properties |= {"root": sys.argv[1], "vend_input_storage_options": "true"}
lance.write_dataset(pa.table({"id": [1]}), namespace_client=DirectoryNamespace(**properties), table_id=["items"])
adapter = RestAdapter("dir", properties, host="127.0.0.1", port=0)
adapter.start()
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
print("port", adapter.port, flush=True)
while True:
    time.sleep(0.1)`
	port := programs.Launch(t, "namespace", s3.Env(), python, "-c", serve, s3.Bucket+"/db").ExpectLine(`port (\d+)\n`)[1]
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte(catalogKey), 0o600); err != nil {
		t.Fatal(err)
	}
	outside := decoy(t) // a program that misses the vended endpoint would call Amazon
	tb := &table{t: t, env: []string{"HTTP_PROXY=" + outside, "HTTPS_PROXY=" + outside, "NO_PROXY=127.0.0.1"}}
	url, option := gateway(t, port).URL, "--option=rest.header.x-api-key=file:"+key

	running := tb.pin(url+"/items.lance", option, "--as", "run", "--for", "1d")
	tb.answers(0, fmt.Sprint("pin list ", url, "/items ", option), "run 1 running")
	endPin(t, running, 9, "reading run 1 "+s3.Bucket+"/db/")

	tb.answers(0, fmt.Sprint("pin extend ", url, "/items.lance run --for 9d ", option), "keeps version 1")
	tb.answers(0, fmt.Sprint("pin release ", url, "/items.lance run ", option))
	tb.answers(0, fmt.Sprint("pin list http://127.0.0.1:", port, "/items.lance"), "no pins")
	tb.answers(1, fmt.Sprint("pin list ", url, "/none.lance ", option), "no such table")
	tb.answers(1, fmt.Sprint("pin list ", url, "/items.lance"), "401")
}
