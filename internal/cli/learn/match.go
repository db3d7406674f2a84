package learn

import (
	"maps"
	"slices"
	"strings"
)

// Place is where a table is, as the log would name it.
type Place struct {
	Table string
	Paths []string // without a leading slash: in its bucket, or on the disk with and without links
}

// Match returns the table that each logged path stands for. An application in a container sees its tables under other
// folders, so a path that is not here goes to the one table that shares the most of its end. isHere reports whether a logged
// path is a table on this machine, which is then no other one.
func Match(logged []string, places []Place, isHere func(path string) bool) map[string]string {
	tables := map[string]string{}
	for _, place := range places {
		for _, path := range place.Paths {
			if slices.Contains(logged, path) {
				tables[path] = place.Table
			}
		}
	}
	exact := slices.Collect(maps.Values(tables))
	claims := map[string]*best{} // by table
	for _, path := range logged {
		if tables[path] != "" || isHere(path) {
			continue
		}
		var nearest best
		for _, place := range places {
			nearest.offer(place.Table, sharedEnd(path, place.Paths[0]))
		}
		if nearest.name == "" || slices.Contains(exact, nearest.name) {
			continue
		}
		if claims[nearest.name] == nil {
			claims[nearest.name] = &best{}
		}
		claims[nearest.name].offer(path, nearest.score)
	}
	for table, claim := range claims {
		if claim.name != "" {
			tables[claim.name] = table
		}
	}
	return tables
}

// best is the name with the highest score above 0. A tie leaves it empty.
type best struct {
	name  string
	score int
}

func (b *best) offer(name string, score int) {
	if score > b.score {
		*b = best{name, score}
	} else if score == b.score {
		b.name = ""
	}
}

// sharedEnd counts the last parts that two paths have in common.
func sharedEnd(a, b string) (n int) {
	x := strings.Split(a, "/")
	y := strings.Split(b, "/")
	for n < min(len(x), len(y)) && x[len(x)-1-n] == y[len(y)-1-n] {
		n++
	}
	return n
}
