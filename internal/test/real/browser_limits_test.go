//go:build real

package real

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// launchSecuredMasters returns three masters that speak TLS on all ports, and know no caller without a token or a certificate.
func launchSecuredMasters(t *testing.T) *cluster {
	t.Helper()
	pki := &secured{table: &table{t: t, folder: t.TempDir()}, at: []string{""}}
	pki.succeeds("tls", "ca", "--out", pki.file("pki"))
	pki.issue("admin", "--role", "admin")
	for _, id := range []string{"m0", "m1", "m2"} {
		pki.issue(id, "--role", "master", "--node", id, "--host", "127.0.0.1")
	}
	return launchMastersWith(t, nil, pki.as("admin")[1:], func(id string) []string {
		own := pki.file(id + "/" + id)
		return []string{
			"--tls-cert-file", own + ".crt", "--tls-key-file", own + ".key", "--tls-ca-file", pki.file("pki/ca.crt"),
			"--http-auth", "required", "--http-tls", "server", "--raft-tls", "mutual", "--report-tls", "mutual", "--backend-tls", "mutual",
		}
	})
}

// Somebody logs in at a follower, saves a rule, and goes on while first the leader and then that follower is lost.
func browseUnderTLS(t *testing.T) {
	c := launchSecuredMasters(t)
	c.s3 = programs.LaunchS3(t)
	c.lanceEnv = c.s3.Env()
	c.address = c.s3.Bucket + "/db/items.lance"
	c.lance("make", "300")
	c.run("settings", "set", "admission.enabled=true")
	c.run(append([]string{"catalog", "create", "lake", c.s3.Bucket + "/db"}, c.s3.Options()...)...)
	token := strings.TrimSpace(c.table.succeeds("token", "create", "ann", "--role", "operate"))
	address := strings.TrimPrefix(c.follower(), "http://")
	b := openTab(t, "https://"+address, chromedp.IgnoreCertErrors) // as after a click past the warning, which turns the cache off

	b.open("/rules/edit?tables=lake/**")
	b.submit("/login", "token", token)
	b.says("lancemaster keep 'lake/**' --dry-run --addr https://" + address)
	b.says("waits for a person to repair it")
	b.holds(`(document.querySelector("[name=repair]").selectedIndex = 1) && !main.innerText.includes("waits for a person to repair it")`)
	b.says("repair damage without asking")
	b.submit("/do/keep", "lag", "2h")
	b.click(`.preview [value=save]`)
	b.says("Recent changes")
	b.back()
	b.says("unchanged")

	b.open("/")
	c.killLeader()
	b.says("of 1 table under a rule")
	b.do(chromedp.Navigate(b.at+"/tables/lake/items"), unfold)
	b.submit("/do/create", "column", "id")
	b.says("requested by")

	own := c.masters[slices.Index(c.addresses, address)]
	own.Kill()
	b.holds(`!silent.hidden`)
	own.Process = own.start()
	b.holds(`silent.hidden`)
	b.submit("/do/cancel", "", "")
	b.says("cancelled by")
}

// Names of 64 characters without a joint fit a phone, and a table that is deleted under its page is said to be gone.
func browseLongNames(t *testing.T) {
	name := strings.Repeat("Wide", 16)
	c := &cluster{table: &table{t: t, folder: t.TempDir()}}
	if r := programs.Run(t, nil, python, absolute(t, "browser.py"), "names", c.folder, name); r.Code != 0 {
		t.Fatal(r)
	}
	c.up()
	table := "local/" + name
	c.run("keep", table, "--index", name[:len(name)-len("_idx")])
	c.run("index", "check", table, name, "--wait")
	b := openTab(t, "http://"+c.env[0][len("LANCEMASTER_ADDR="):])

	b.do(chromedp.EmulateViewport(390, 700))
	for _, path := range []string{
		"/", "/tables", "/tables/" + table, "/catalogs/local", "/rules", "/rules/edit?tables=" + table, "/jobs", "/jobs/1",
		"/jobs?table=" + table, "/tables?search=" + name + "x", "/tables/" + table + "x", "/do/drop?table=" + table + "&index=" + name,
	} {
		b.open(path)
		b.holds(`[...document.querySelectorAll("details")].every((details) => details.open = true)`)
		b.fits(path)
	}
	b.says("it will be built again")

	b.open("/tables/local/brief")
	if err := os.RemoveAll(filepath.Join(c.folder, "brief.lance")); err != nil {
		t.Fatal(err)
	}
	b.says("there is no such folder")
	b.holds(`silent.hidden`)
}
