package value

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// spellings checks a parser. Each key is a result, or after a ! a part of the error; its spellings have | between them.
func spellings[T any](t *testing.T, parse func(string) (T, error), cases map[string]string) {
	t.Helper()
	for want, all := range cases {
		for s := range strings.SplitSeq(all, "|") {
			got, err := parse(s)
			if part, refused := strings.CutPrefix(want, "!"); refused {
				if err == nil || !strings.Contains(err.Error(), part) {
					t.Errorf("%q gives %v, %v; want an error with %q", s, got, err, part)
				}
			} else if err != nil || fmt.Sprint(got) != want {
				t.Errorf("%q gives %v, %v; want %s", s, got, err, want)
			}
		}
	}
}

func TestDuration(t *testing.T) {
	spellings(t, Duration, map[string]string{
		"168h0m0s": "1 week|1w|7d|7D|7 days|P7D|P1W|168h",
		"30m0s":    "30 min|30min|30 MIN|30\u00a0mins|PT30M|pt30m|0.5h| 30m |00:30:00",
		"1h0m0s":   "1H|1 Hour|3600 s",
		"36h0m0s":  "1.5d|1d12h|1 day 12 hours|P1DT12H",
		"1h30m0s":  "1h30m|1H30M|1h 30m|1 hour 30 minutes|01:30:00",
		"1m30s":    "90s|90 seconds|1M30S",
		"1.5s":     "1.500s|1500 ms",
		"-24h0m0s": "-24h",
		"0s":       "0|0d",

		"!1m for minutes or 30d for months": "1M|1 M",
		"!write 15h or 1.5h":                "1,5h|1,5 h",
		"!write 1500d or 1.5d":              "1,500d|1.500d",
		"!write 1h30m or 1m30s":             "1:30",
		"!in days, as 30d":                  "1 month",
		"!in days, as 730d":                 "2y|2 years",
		"!needs a unit":                     "30|1.5",
		"!too long":                         "200000d",
		"!is not a duration": "|soon|1h30|h|P|1 parsec|1d 1d|1 5h|1e3d|-1d|1mo|P1M|“30m”|３０ｍ|0,5 h|1 hr|30 min.|" +
			"7 days, 0:00:00|1 day and 12 hours",
	})
}

func TestCount(t *testing.T) {
	spellings(t, Count, map[string]string{
		"100000":  "100000|100,000|100_000|100 000|100\u202f000|100k|100 K|0.1M|1e5|1E+05|100000.0|+100000",
		"1500000": "1.5M|1,500,000|1,500,000.00",
		"7":       "007|7.0",
		"-1":      "-1",

		"!write 100000 or 100":   "100.000",
		"!write 100 or 64":       "0100|0_100",
		"!write 15 or 1.5":       "1,5",
		"!write 1500k or 1.5k":   "1,500k|1.500k",
		"!too large":             "1e19|9223372036854775808",
		"!is not a whole number": "|1.5|1:30|1,2,3|10²|5%|1 00|1kb|NaN|1/2|0,100|100'000|1,00,000|1.500.000|1.5 million|１００|0x186a0|−1",
	})
}

func TestShareAndRows(t *testing.T) {
	spellings(t, Share, map[string]string{
		"0.95": "0.95|.95|95%|95 %|0.950|9.5e-1", "0.07": "7%", "0.999": "99.9%", "1": "1|1.000|100%",
		"!write 0.95 or 95%": "95", "!is not a share": "99,5%|0,95|95％|95 percent|95k||%|101%|-1%|NaN|high|1e999|0x1p-1",
	})
	spellings(t, func(s string) (string, error) {
		count, share, err := Rows(s)
		return fmt.Sprint(count, " ", FormatShare(share)), err
	}, map[string]string{
		"100000 0%": "100k|100,000", "0 5%": "5%|5 %", "0 0.5%": "0.5%",
		"!write 5%": "0.05", "!no limit": "0%", "!ambiguous": "100.000|0100", "!like 5%": "many|5 rows",
	})
}

func TestSize(t *testing.T) {
	spellings(t, Size, map[string]string{
		"4000000000": "4G|4g|4GB|4 gb|4000M|4000000000|4,000,000,000|4e9", "4294967296": "4Gi|4GiB|4096 MiB",
		"1125000000": "1.125GB", "500": "500B|.5kB",
		"!write 500MB or 500B": "500", "!write 15G or 1.5G": "1,5G", "!ambiguous": "1,024MB|1.000MB", "!is not a size": "|0|0MB|-1G|G|4X|1e30TB|4 gigabytes",
	})
}

func TestWords(t *testing.T) {
	spellings(t, Bool, map[string]string{"true": "true|TRUE|Yes|on|1", "false": "FALSE|False|no|OFF|0", "!true or false": "|2|maybe|t|n|enabled"})
	spellings(t, func(s string) ([]string, error) { return List(s), nil }, map[string]string{
		"[a b]": `a,b|a, b|a b|a,b,|[a, b]|["a", "b"]`, "[]": "| , ",
	})
	spellings(t, func(s string) (string, error) {
		word, ok := Word(s, "IVF_PQ", "BTREE")
		return fmt.Sprint(word, " ", ok), nil
	}, map[string]string{"IVF_PQ true": "IvfPq|ivf-pq|IVF PQ", "BTREE true": "B-tree|BTree", "ivf false": "ivf"})
}

func TestHours(t *testing.T) {
	spellings(t, Hours, map[string]string{
		"22:00-06:00":                  "22:00-06:00|22:00 - 6:00|10pm-6am|10 PM - 6:00 AM|22:00-06:00 utc|22:00-06:00 +00:00",
		"22:00-00:00":                  "22:00-24:00|10pm-12am",
		"09:00-05:00":                  "9:00-5:00",
		"12:30-13:00":                  "12:30pm-1pm",
		"":                             "|00:00-24:00|always",
		"22:00-06:00 Europe/Berlin":    "22:00-06:00 Europe/Berlin|22:00-06:00 europe/berlin|'22:00-06:00 Europe/Berlin'",
		"22:00-06:00 America/New_York": "22:00-06:00 America/New York|10pm-6am AMERICA/NEW_YORK",
		"22:00-06:00 +02:00":           "22:00-06:00 +02:00|22:00-06:00+02:00",
		"22:00-06:00 -05:30":           "22:00-06:00 -05:30",

		"22:00-06:00 America/Port-au-Prince": "22:00-06:00 America/Port-au-Prince",

		"!a name like Europe/Berlin, an offset like +01:00": "22:00-06:00 CET|22:00-06:00 JST|22:00-06:00 UTC+2|22:00-06:00 +0200|22:00-06:00 +25:00|" +
			"22:00-06:00 Local|22:00-06:00 Mars/Base|22:00-06:00 Etc/GMT-2|22:00-06:00 Europe/../UTC|22:00-06:00 -",
		"!09:00-05:00 or 09:00-17:00": "9-5",
		"!begins when it ends":        "06:00-6:00|24:00-00:00",
		"!is not a span": "night|22:00|25:00-06:00|22:60-06:00|22:00-24:30|13pm-6am|22:00Z-06:00Z|9am-5|1-5pm|1:00-5pm|22-6|2200-0600|" +
			"22:00–06:00|10pm to 6am|10pm-midnight|22h-6h|10pm-6 a.m.",
	})
}

// A window is open exactly while the zone's clocks show its hours, also on the days when they are changed.
func TestWindowFollowsTheClocks(t *testing.T) {
	const step = 15 * time.Minute
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		zone := []string{"", "+05:45", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe"}[random.IntN(5)]
		from := 15 * random.IntN(96)
		to := (from + 15*(1+random.IntN(95))) % minutesOfDay
		w, ok := ReadWindow(span(from, to, zone))
		clocks, err := location(zone)
		if !ok || err != nil {
			t.Fatal(span(from, to, zone), ok, err)
		}
		near := []string{"2026-03-07", "2026-03-28", "2026-04-03", "2026-10-24", "2026-10-31", "2040-12-30"}[random.IntN(6)]
		start, _ := time.Parse(time.DateOnly, near)
		start = start.Add(time.Duration(random.IntN(200)) * step)
		var opens time.Time
		var open time.Duration
		end := start.Add(3 * day)
		for at := start; at.Before(end); at = at.Add(step) {
			hour, minute, _ := at.In(clocks).Clock()
			if (60*hour+minute-from+minutesOfDay)%minutesOfDay < (to-from+minutesOfDay)%minutesOfDay {
				if open += step; opens.IsZero() {
					opens = at
				}
			}
		}
		if got, sum := w.Opens(start), w.OpenTime(start, end); !got.Equal(opens) || sum != open {
			t.Fatalf("%s from %s: opens %s and is open for %s; want %s and %s", span(from, to, zone), start, got, sum, opens, open)
		}
	}
}

func TestInstant(t *testing.T) {
	spellings(t, func(s string) (time.Time, error) {
		at, err := Instant(s)
		return at.UTC(), err
	}, map[string]string{
		"2026-01-31 08:00:00 +0000 UTC": "2026-01-31T08:00:00.000Z|2026-01-31 10:00 +0200|2026-01-31T10:00:00+0200|2026-01-31 10:00:00+02:00",
		"!is not a time":                "2026-01-31 08:00|2026-01-31 08:00 UTC|01/02/2026|",
	})
}
