package bodies_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lancemaster/lancemaster/internal/api/bodies"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

func list(item string, n int) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }

func TestValuesAreCounted(t *testing.T) {
	for body, want := range map[string]string{
		list("{}", bodies.MaxItems):             "",
		list(list("0.5", 20_000), 4):            "",
		`{"a":[}`:                               "", // its decoder says so
		`{"rules":` + list("{}", 300_000) + "}": `"body/rules" has more than 10000 items`,
		"{\"a\":1,\"a\":\"\xff\",\"b\":" + list(`""`, 10_001) + "}": `"body/b" has more than 10000 items`,
		"{" + strings.Repeat(`"a":0,`, 10_001):                      `"body" has more than 10000 items`,
		list(list("null", 1000), 51):                                "more than 50000 values",
		list("0", bodies.MaxNumbers+1):                              "more than 400000 numbers",
	} {
		got, err := bodies.NewBudget().Claim().Read(t.Context(), strings.NewReader(body))
		if want == "" && string(got) != body || want != "" && (!refuse.Is(err, refuse.CodeInvalid) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%.40s: %v, want %q", body, err, want)
		}
	}
}

func TestLargeBodiesTakeTurnsAndLetSmallOnesPass(t *testing.T) {
	for name, c := range map[string]struct {
		body string
		fit  int
	}{
		"many values":          {list(list("{}", 1000), 49), 2},
		"a document in a text": {`"` + list("{}", 300_000) + `"`, 1},
		"many bytes":           {strings.Repeat(" ", bodies.MaxBytes), 16},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				budget := bodies.NewBudget()
				read := func(body string) (*bodies.Claim, error) {
					claim := budget.Claim()
					_, err := claim.Read(t.Context(), strings.NewReader(body))
					return claim, err
				}
				var last *bodies.Claim
				var err error
				for range c.fit {
					if last, err = read(c.body); err != nil {
						t.Fatal(err)
					}
				}
				if _, err := read(c.body); !refuse.Is(err, refuse.CodeUnavailable) {
					t.Errorf("one too many: %v", err)
				}
				if _, err := read(`{"table":"lake/items"}`); err != nil {
					t.Errorf("a small one: %v", err)
				}
				go func() {
					synctest.Wait()
					last.Release()
				}()
				if _, err := read(c.body); err != nil {
					t.Errorf("one that waits for room: %v", err)
				}
			})
		})
	}
}

func TestReceivedBytesAreBounded(t *testing.T) {
	budget := bodies.NewBudget()
	body := strings.Repeat(" ", bodies.MaxBytes)
	for range 32 {
		if _, err := budget.Claim().Receive(strings.NewReader(body)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := budget.Claim().Receive(strings.NewReader(body)); !refuse.Is(err, refuse.CodeUnavailable) {
		t.Errorf("one too many: %v", err)
	}
}
