package web

import (
	"bytes"
	"html/template"
	"net/http"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// addressMark stands where a suggested command takes --addr. The templates are shared by all requests, so [withAddress] fills
// it in. No text of a user can pass for it, since that is escaped.
const addressMark = "<!--addr-->"

// defaultHosts are those that a command calls without --addr.
var defaultHosts = []string{"127.0.0.1:8030", "localhost:8030"}

// commandLine shows a command for a shell, with a mark if it calls a master.
func commandLine(line string) template.HTML {
	words := remedy.Command(strings.Fields(line))
	if !words.CallsMaster() || slices.Contains(words, "--addr") {
		return "<code>" + wrap(line) + "</code>"
	}
	end := len(line)
	if dash := strings.LastIndex(line, " -- "); dash >= 0 && words[1] == "hold" { // another program's arguments follow
		end = dash
	}
	return "<code>" + wrap(line[:end]) + addressMark + wrap(line[end:]) + "</code>"
}

// withAddress has the commands of a page call the master that the browser has called.
func withAddress(page []byte, r *http.Request) []byte {
	var flag template.HTML
	if address := addressOf(r); !slices.Contains(defaultHosts, address) {
		flag = wrap(" --addr " + safetext.Quoted(address))
	}
	return bytes.ReplaceAll(page, []byte(addressMark), []byte(flag))
}

// addressOf returns the master's address as --addr takes it. A proxy may have ended the browser's TLS.
func addressOf(r *http.Request) string {
	switch {
	case r.TLS != nil, r.Header.Get("X-Forwarded-Proto") == "https":
		return "https://" + r.Host
	case !safetext.IsHostPort(r.Host, true):
		return "http://" + r.Host
	}
	return r.Host
}
