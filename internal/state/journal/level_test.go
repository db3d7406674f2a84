package journal

import (
	"encoding/hex"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
)

const nextLevelFile = "testdata/nextlevel/values"

// nextLevelSubjects are what the next level changes or adds.
func nextLevelSubject(name string) subject {
	for _, s := range append(subjects(), subject{name: name, decode: func(b []byte) (any, error) { return Decode(b) }}) {
		if s.name == name {
			return s
		}
	}
	panic("not reached: the last one has the name")
}

// pinnedNextLevel are values of the next level, encoded by a build that knows it. Each line has the name of a command or
// record, and its bytes.
func pinnedNextLevel(t *testing.T) map[string][]byte {
	t.Helper()
	text, err := os.ReadFile(nextLevelFile)
	if err != nil {
		t.Fatal(err)
	}
	values := map[string][]byte{}
	for line := range strings.Lines(string(text)) {
		name, digits, _ := strings.Cut(strings.TrimSpace(line), ": ")
		data, err := hex.DecodeString(digits)
		if err != nil || len(data) == 0 {
			t.Fatalf("%s: %v", name, err)
		}
		values[name] = data
	}
	return values
}

// TestEncodeAt: what is proposed fits the level in force. The first level is always.
func TestEncodeAt(t *testing.T) {
	c := job.TermStart{Header: job.Header{At: 1, Actor: "ann"}, Term: 2}
	plain, err := Encode(c)
	if err != nil {
		t.Fatal(err)
	}
	for level := range MaxLevel + 1 {
		data, err := EncodeAt(level, c)
		if err != nil || string(data) != string(plain) {
			t.Errorf("at level %d: %x, %v", level, data, err)
		}
	}
	if _, err := EncodeAt(MaxLevel, nil); !errors.As(err, new(*InvalidError)) {
		t.Errorf("no command is answered by %v", err)
	}
}
