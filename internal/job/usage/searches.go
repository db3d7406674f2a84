package usage

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	maxSearches = 32
	// ScanMemory is for how long a scan beside an index counts if nothing is seen after it.
	ScanMemory = times.Day
	// silence is after how long searches count as ended, while others go on. It spans several heartbeats.
	silence = times.Millis(time.Hour / time.Millisecond)
)

// Searches are all those of one column with one metric.
type Searches struct {
	Column    string       `cbor:"1,keyasint" json:"column"`
	Metric    string       `cbor:"2,keyasint,omitzero" json:"metric,omitzero" doc:"missing for text searches"`
	FirstAt   times.Millis `cbor:"3,keyasint,omitzero" json:"first_seen_at,omitzero" doc:"or when they last lost their index"`
	LastAt    times.Millis `cbor:"4,keyasint,omitzero" json:"last_seen_at,omitzero"`
	ScannedAt times.Millis `cbor:"5,keyasint,omitzero" json:"last_scanned_at,omitzero"`
	// IndexedSince does not move while an instance keeps using the index, so one that is healthy hides no other.
	IndexedSince times.Millis `cbor:"6,keyasint,omitzero" json:"indexed_since,omitzero" doc:"when an instance of the application last began to use the index"`
	EndedAt      times.Millis `cbor:"7,keyasint,omitzero" json:"ended_at,omitzero" doc:"the last search of an instance that scanned, and has ended since"`

	FilteredAt times.Millis `cbor:"8,keyasint,omitzero" json:"last_filtered_at,omitzero" level:"7" doc:"the last one with a prefilter, also if its columns could not be read"`
}

func addSearches(list, more []Searches) []Searches {
	list = slices.Clone(list)
	for _, s := range more {
		i := slices.IndexFunc(list, func(o Searches) bool { return o.Column == s.Column && o.Metric == s.Metric })
		if i < 0 {
			list = append(list, s)
			continue
		}
		sum := &list[i]
		sum.FirstAt = min(sum.FirstAt, s.FirstAt)
		if sum.ScannedAt < sum.IndexedSince && s.ScannedAt != 0 && s.FirstAt > sum.LastAt { // as after a rollback to an earlier metric
			sum.FirstAt = s.FirstAt
		}
		sum.LastAt = max(sum.LastAt, s.LastAt)
		sum.ScannedAt = max(sum.ScannedAt, s.ScannedAt)
		sum.FilteredAt = max(sum.FilteredAt, s.FilteredAt)
		sum.EndedAt = max(sum.EndedAt, s.EndedAt)
		sum.IndexedSince = max(sum.IndexedSince, s.IndexedSince)
	}
	return newest(list, maxSearches, func(s Searches) times.Millis { return s.LastAt })
}

// SearchesOf returns those of a column with a metric, or the zero value.
func (s Seen) SearchesOf(column, metric string) Searches {
	for _, some := range s.Searches {
		if some.Metric == metric && (rule.Use{Column: column}).IsOf(some.Column) {
			return some
		}
	}
	return Searches{}
}

// Replace reports whether an application has moved to these searches from others.
func (s Searches) Replace(old Searches) bool {
	return s.LastAt != 0 && (old.LastAt <= s.FirstAt || old.LastAt+silence < s.LastAt)
}

// stillScan reports whether nothing shows that the last scan's instance has been refreshed or replaced.
func (s Searches) stillScan() bool {
	outlived := s.ScannedAt <= s.EndedAt && s.EndedAt < s.LastAt // as in a rolling restart
	return s.ScannedAt > s.IndexedSince && !outlived && s.ScannedAt+silence > s.LastAt
}

// Bypassing returns the searches that still scan beside an index, which has been there since a time. Those with another metric
// count only if the index serves none any more, since no index serves two. A stale handle ends with its instance.
func (s Seen) Bypassing(column, metric string, since, now times.Millis) (_ Searches, found bool) {
	served := s.SearchesOf(column, metric)
	for _, some := range s.Searches {
		recent := some.ScannedAt > since && now.Time().Sub(some.ScannedAt.Time()) < ScanMemory
		staleHandle := some == served && some.ScannedAt > some.EndedAt
		otherMetric := some != served && some.Replace(served)
		if recent && some.stillScan() && (rule.Use{Column: column}).IsOf(some.Column) && (staleHandle || otherMetric) {
			return some, true
		}
	}
	return Searches{}, false
}
