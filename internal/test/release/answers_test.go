package release

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli"
)

// answer is what a command of the release printed with -o json.
type answer struct {
	Command string
	Status  int
	Output  any
}

func answers(t *testing.T, pinned, file string) (all []answer) {
	t.Helper()
	for line := range strings.Lines(read(t, pinned, file)) {
		var a answer
		check(t, json.Unmarshal([]byte(line), &a))
		all = append(all, a)
	}
	return all
}

func find(t *testing.T, all []answer, command string) answer {
	t.Helper()
	i := slices.IndexFunc(all, func(a answer) bool { return strings.HasPrefix(a.Command, command) })
	if i < 0 {
		t.Fatalf("%q was not recorded", command)
	}
	return all[i]
}

// comparison says what must stay of a JSON document.
type comparison int

const (
	types comparison = iota
	values
)

var (
	// prose are the fields whose text is for people, and may change.
	prose = []string{"help", "last_error"}
	// identifiers name the elements of lists, so that elements can be added anywhere.
	identifiers = []string{"raft_index", "job_id", "backend_id", "name", "key", "tables"}
)

// facts has one line for each leaf of a JSON value.
func (c comparison) facts(path string, v any) (lines []string) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		for name, field := range v {
			if c == types || !slices.Contains(prose, name) {
				lines = append(lines, c.facts(path+"."+name, field)...)
			}
		}
	case []any:
		lines = append(lines, path+" is a list")
		for _, element := range v {
			var id any = ""
			object, _ := element.(map[string]any)
			if i := slices.IndexFunc(identifiers, func(name string) bool { return object[name] != nil }); i >= 0 && c == values {
				id = object[identifiers[i]]
			}
			lines = append(lines, c.facts(fmt.Sprintf("%s[%v]", path, id), element)...)
		}
	default:
		if c == types {
			return []string{fmt.Sprintf("%s is a %T", path, v)}
		}
		return []string{fmt.Sprintf("%s = %#v", path, v)}
	}
	return lines
}

// missing returns the lines of want that are not in got.
func missing(want, got []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(line string) bool { return slices.Contains(got, line) })
}

// want runs the command with this build.
func (a answer) want(t *testing.T, address string, c comparison) {
	t.Helper()
	var out, errs strings.Builder
	status := cli.Run(t.Context(), strings.Fields(a.Command+" -o json"), []string{"LANCEMASTER_ADDR=" + address},
		cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
	var got any
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil || status != a.Status {
		t.Errorf("%s: exit status %d, want %d and JSON\n%s%s", a.Command, status, a.Status, &out, &errs)
	} else if lost := missing(stillDue(a.Command, c.facts("", a.Output)), c.facts("", got)); len(lost) > 0 {
		t.Errorf("%s: no longer true:\n%s\nit prints %s", a.Command, strings.Join(lost, "\n"), &out)
	}
}

// wantOverHTTP sends the command, which is a method, a path and a body, to this build.
func (a answer) wantOverHTTP(t *testing.T, address string) {
	t.Helper()
	method, rest, _ := strings.Cut(a.Command, " ")
	path, body, _ := strings.Cut(rest, " ")
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, strings.NewReader(body))
	check(t, err)
	request.Header.Set("Content-Type", "application/json")
	if strings.HasPrefix(path, "/v1/jobs/") {
		request.Header.Set("X-Lancedb-Database", "lake")
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	check(t, err)
	defer response.Body.Close()
	var got any
	_ = json.NewDecoder(response.Body).Decode(&got) // where JSON is due, its fields are missed below
	if lost := missing(stillDue(a.Command, types.facts("", a.Output)), types.facts("", got)); len(lost) > 0 || response.StatusCode != a.Status {
		t.Errorf("%s: status %d, want %d; no longer true: %q; it answers %v", a.Command, response.StatusCode, a.Status, lost, got)
	}
}

func TestOnlyAdditionsPass(t *testing.T) {
	facts := func(c comparison, text string) []string {
		var v any
		check(t, json.Unmarshal([]byte(text), &v))
		return c.facts("", v)
	}
	const released = `[{"name":"a","n":1},{"name":"b","n":2}]`
	for now, passes := range map[string][2]bool{
		`[{"name":"c"},{"name":"a","n":1,"new":1},{"name":"b","n":2}]`: {types: true, values: true},
		`[{"name":"a","n":2},{"name":"b","n":1}]`:                      {types: true},
		`[{"name":"a","n":"1"},{"name":"b","n":"2"}]`:                  {},
		`[{"name":"a","m":1},{"name":"b","m":2}]`:                      {},
	} {
		for _, c := range []comparison{types, values} {
			if lost := missing(facts(c, released), facts(c, now)); (len(lost) == 0) != passes[c] {
				t.Errorf("%s, comparison %d: missing %q", now, c, lost)
			}
		}
	}
}
