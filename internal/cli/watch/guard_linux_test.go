package watch

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
)

// standIns behave as LanceDB does: the library reads its setting once, and each search then logs to descriptor 2.
var standIns = map[string]string{
	"lancedb/__init__.py": "from ._lancedb import search",
	"lancedb/_lancedb.py": `import os
setting = os.environ.get("LANCEDB_LOG", "unset")
def search():
    os.write(2, (os.environ["PLAN"] if "debug" in setting else f"setting: {setting}\n").encode())
`,
	// Its arguments are its steps.
	"app.py": `import os, sys
for step in sys.argv[1:]:
    if step == "import": import lancedb
    if step == "search": lancedb.search()
    if step == "redirect": os.dup2(os.open("log", os.O_WRONLY | os.O_CREAT), 2)
    if step == "silence": os.dup2(os.open(os.devnull, os.O_WRONLY), 2)
    if step == "detach" and os.fork(): os._exit(0)
    if step == "worker" and os.fork(): os._exit(os.wait()[1])
    if step == "child": os.system("echo child: ${LANCEDB_LOG-unset} >&2")
    if step == "print": print("own line", file=sys.stderr, flush=True)
    if step == "wait": sys.stdin.read()
`,
	"register.js": `require.extensions[".ts"] = () => console.log("its own loader runs");`,
	"app.ts":      "",
	// It takes the place of the library, and is loaded before the hook.
	"library.js": `process.dlopen = () => { globalThis.setting = process.env.LANCEDB_LOG; };`,
	"app": `const fs = require("node:fs");
process.dlopen({}, "/nowhere/lancedb.linux-x64-gnu.node");
if (process.argv[2]) { fs.closeSync(2); fs.openSync(process.argv[2], "w"); }
fs.writeSync(2, globalThis.setting?.includes("debug") ? process.env.PLAN : "setting: unset\n");
if (process.env.LANCEDB_LOG) console.log("children inherit it");
`,
}

// service is a script under Run, in a folder with the stand-ins. $PY is a Python.
type service struct {
	wrapped
	folder string
	input  *os.File
}

func startService(t *testing.T, script string, env ...string) service {
	t.Helper()
	s := service{folder: t.TempDir()}
	for name, text := range standIns {
		ok(t, os.MkdirAll(filepath.Dir(filepath.Join(s.folder, name)), 0o700))
		ok(t, os.WriteFile(filepath.Join(s.folder, name), []byte(text), 0o600))
	}
	stdin, input, err := os.Pipe()
	ok(t, err)
	defer stdin.Close()
	s.input = input
	t.Cleanup(func() { _ = input.Close() })
	s.wrapped = wrap(t, "cd "+s.folder+"; "+script, func(c *exec.Cmd) {
		c.Stdin = stdin
		c.Env = append(append(c.Env, "PY="+cmp.Or(os.Getenv("LANCEMASTER_PYTHON"), "python3")), env...)
	})
	return s
}

func contentOf(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

func (s service) log() string { return contentOf(filepath.Join(s.folder, "log")) }

// finish waits for a warning while the service runs, then ends it, and returns all of its stderr.
func (s service) finish(t *testing.T) string {
	t.Helper()
	await.Until(t, time.Minute, "a warning", func() bool { return contentOf(s.stderr) != "" })
	ok(t, s.input.Close())
	_, stderr, _ := s.end(t)
	return stderr
}

func TestPlansAreTurnedOffBehindARedirection(t *testing.T) {
	for name, script := range map[string]string{
		"a shell":                     `$PY app.py import search wait 2>log`,
		"a supervisor":                `$PY app.py import search wait 2>&1 | cat >log`,
		"gunicorn --capture-output":   `$PY app.py redirect worker import search wait`,
		"the same with --preload":     `$PY app.py redirect import worker search wait`,
		"a process that ends at once": `$PY app.py import search 2>log`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startService(t, script)

			equal(t, s.finish(t), unseenWarning+"\n")
			equal(t, s.log(), "setting: unset\n")
		})
	}
}

func TestTheUsersSettingIsPutBack(t *testing.T) {
	s := startService(t, `$PY app.py import search 2>log`, "LANCEDB_LOG=info")

	equal(t, s.finish(t), unseenWarning+"\n")
	equal(t, s.log(), "setting: info\n")
}

func TestPlansStayOffAfterOurEnd(t *testing.T) {
	s := startService(t, `exec 3<&0; (cat <&3; $PY app.py import search) 2>log &`)
	ok(t, s.Wait())
	ok(t, s.input.Close())

	s.end(t)

	equal(t, s.log(), "setting: unset\n")
}

func TestALaterRedirectionGetsAllButPlans(t *testing.T) {
	for name, script := range map[string]string{
		"after the import":     `$PY app.py import redirect search print wait`,
		"in a daemon":          `$PY app.py import detach redirect search print wait`,
		"in a worker":          `$PY app.py import redirect worker search print wait`,
		"twice, as to rotate":  `$PY app.py import redirect silence redirect search print wait`,
		"before a sudden exit": `$PY app.py import redirect search print`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startService(t, "exec 3<&0; "+script+"; cat <&3")

			equal(t, s.finish(t), unseenWarning+"\n")
			await.Until(t, time.Minute, "the application's line", func() bool { return strings.Contains(s.log(), "own line") })
			equal(t, s.log(), "own line\n")
		})
	}
}

func TestAProcessWithoutTheHookLogsNoPlans(t *testing.T) {
	s := startService(t, `$PY -E app.py import search; $PY app.py import search child`)

	stdout, stderr, _ := s.end(t)

	equal(t, stdout, "plans: 1\n")
	equal(t, stderr, "setting: unset\nchild: unset\n")
}

func TestOtherRedirectionsCauseNoWarning(t *testing.T) {
	s := startService(t, `exec 3<&0; $PY app.py wait <&3 2>log & $PY app.py import silence wait <&3 & $PY app.py import search`)
	s.expect(t, "plans: 1")
	ok(t, s.input.Close())

	_, stderr, _ := s.end(t)

	equal(t, stderr, "")
}

func TestTheApplicationKeepsItsOwnSitecustomize(t *testing.T) {
	own := t.TempDir()
	ok(t, os.WriteFile(filepath.Join(own, "sitecustomize.py"), []byte("name = 'own'"), 0o600))

	s := startService(t, `$PY -c 'import sys, sitecustomize; print(sitecustomize.name, sys.path[1])'`, "PYTHONPATH="+own)

	s.expect(t, "own "+own)
	_, stderr, _ := s.end(t)
	equal(t, stderr, "")
}

func TestPylanceLogsNoPlansBehindARedirection(t *testing.T) {
	if testing.Short() {
		t.Skip("it loads pylance")
	}
	const script = `import ctypes, os, lance, pyarrow
table = lance.write_dataset(pyarrow.table({"id": ["a"]}), "memory://t")
def search(): table.to_table(filter="id = 'secret'")
def log(): return os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
search()
os.dup2(log(), 2); search()
ctypes.CDLL(None).dup2(log(), 2); search()
os.close(2); search()
os.closerange(0, 3); os.open(os.devnull, os.O_RDWR); os.dup(0); log(); search()
os.write(2, b"the end\n")`

	s := startService(t, `$PY -c "$SCRIPT"; $PY -c "$SCRIPT" 2>>log`, "SCRIPT="+script)

	stdout, stderr, status := s.end(t)
	await.Until(t, time.Minute, "the last lines", func() bool { return strings.Count(s.log(), "the end") == 2 })
	equal(t, stdout+status, "plans: 1\nexit status 0")
	if !strings.Contains(stderr, unseenWarning) || strings.Contains(stderr+s.log(), "secret") {
		t.Errorf("got %q, and the log has %q", stderr, s.log())
	}
}

func TestNodeLogsNoPlansBehindARedirection(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs Node.js")
	}
	s := startService(t, `node app; node app 2>log; node app late; cat late; node -r ./register.js app.ts`, "NODE_OPTIONS=--require ./library.js")

	stdout, stderr, _ := s.end(t)

	equal(t, stdout, "its own loader runs\nplans: 2\n")
	equal(t, stderr, unseenWarning+"\n")
	equal(t, s.log(), "setting: unset\n")
}

func TestNodeGetsNoHookThatItMightNotFind(t *testing.T) {
	lasting := &guard{hooks: "/run/hooks"}
	equal(t, lasting.suitsNode(nil, []string{"node", "app"}), true)
	equal(t, lasting.suitsNode(nil, []string{"node", "--permission", "app"}), false)
	equal(t, (&guard{hooks: temporaryHooks()}).suitsNode(nil, []string{"node", "app"}), false)
}

func TestHooksNeedAFolderThatOthersCannotWrite(t *testing.T) {
	open := t.TempDir()
	link := filepath.Join(t.TempDir(), "link")
	ok(t, os.Chmod(open, 0o777))
	ok(t, os.Symlink(t.TempDir(), link))

	for _, folder := range []string{open, link, "relative", filepath.Join(t.TempDir(), "a:b")} {
		if installHooks(folder) == nil {
			t.Errorf("%s was accepted", folder)
		}
	}
}
