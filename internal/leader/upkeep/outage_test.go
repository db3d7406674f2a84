package upkeep

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/discovery"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
)

// failing has the requests fail whose URI has a part.
func (w *world) failing(part string, err *lance.Error) {
	w.locked(func() {
		w.down = func(locator string) error {
			if strings.Contains(locator, part) {
				return err
			}
			return nil
		}
	})
}

// notice has a table polled.
func (w *world) notice(names ...string) {
	for _, name := range names {
		w.notify("s3://lake/" + name + ".lance")
	}
}

func TestOneFailedPollRevealsAnOutageOfTheStore(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 10)
		w.write("u", 10)
		w.keep(rule.Rule{Tables: "lake/*"})
		w.expectTroubles(day + time.Minute) // the next listing is minutes away

		w.failing("", &lance.Error{Down: true})
		w.notice("t")
		w.wait(pace.SoonestPoll + discovery.RecheckAfter)
		if w.series("catalog_trouble") != 1 {
			t.Errorf("the troubles are %v", w.service.Overview().Troubles(""))
		}

		w.wait(time.Minute)
		w.locked(func() { w.down = nil })
		w.expectTroubles(discovery.OutagePause + time.Second)
	})
}

func TestACatalogIsInTroubleOnlyWithAllOfItsTables(t *testing.T) {
	for name, patterns := range map[string][]string{"a folder that can be listed": {"lake/*"}, "rules for single tables": {"lake/t", "lake/u"}} {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *world) {
				w.write("t", 10)
				w.write("u", 10)
				for _, pattern := range patterns {
					w.keep(rule.Rule{Tables: pattern})
				}
				w.expectTroubles(day)

				w.failing("/t.lance", &lance.Error{Denied: true})
				w.notice("t")
				w.expectTroubles(time.Hour, "lake/t ACCESS_DENIED")

				w.failing(".lance", &lance.Error{Denied: true})
				w.notice("u")
				w.expectTroubles(time.Minute, "catalog lake ACCESS_DENIED", "lake/t ACCESS_DENIED", "lake/u ACCESS_DENIED")

				w.locked(func() { w.down = nil })
				w.notice("t", "u")
				w.expectTroubles(time.Minute)
			})
		})
	}
}
