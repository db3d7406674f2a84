//go:build nextlevel

package journal

import (
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// TestNextLevel pins the bytes of the next level, which the normal build's tests read. They come back as they were, and are not
// proposed before the level is in force.
func TestNextLevel(t *testing.T) {
	var text strings.Builder
	values := map[string]any{}
	for _, s := range []subject{commandSubject(job.TermStart{}), commandSubject(job.Annotate{}), recordSubject[job.Cluster]()} {
		v := s.make(upTo{MaxLevel, &full{}})
		values[s.name] = v
		data := must(s.encode(v))
		fmt.Fprintf(&text, "%s: %s\n", s.name, hex.EncodeToString(data))
		if back, err := s.decode(data); err != nil || !reflect.DeepEqual(back, v) || job.LevelOf(v) != job.NextLevel {
			t.Errorf("%s, level %d: %+v came back as %+v (%v)", s.name, job.LevelOf(v), v, back, err)
		}
		c, ok := v.(job.Command)
		if !ok {
			continue
		}
		if _, err := EncodeAt(job.CurrentLevel, c); !refuse.Is(err, refuse.CodeUnsupportedLevel) {
			t.Errorf("%s at the current level is answered by %v", s.name, err)
		}
		if _, err := EncodeAt(job.NextLevel, c); err != nil {
			t.Errorf("%s: %v", s.name, err)
		}
	}
	if *rewrite {
		if err := os.MkdirAll(filepath.Dir(nextLevelFile), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(nextLevelFile, []byte(text.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for name, data := range pinnedNextLevel(t) {
		if back, err := nextLevelSubject(name).decode(data); err != nil || !reflect.DeepEqual(back, values[name]) {
			t.Errorf("pinned %s: %+v, %v", name, back, err)
		}
	}
	if golden, err := os.ReadFile(nextLevelFile); err != nil || string(golden) != text.String() {
		t.Errorf("the bytes differ from what is pinned (%v); now they are\n%s", err, text.String())
	}
}
