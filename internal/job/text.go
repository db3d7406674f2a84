package job

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/enum"
)

// MarshalText writes the name.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads a name.
func (s *State) UnmarshalText(text []byte) error { return enum.Unmarshal(s, stateNames, text) }

// MarshalText writes the name.
func (s RefreshState) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads a name.
func (s *RefreshState) UnmarshalText(text []byte) error { return enum.Unmarshal(s, refreshNames, text) }

// MarshalText writes the name.
func (c ResultCode) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText reads a name.
func (c *ResultCode) UnmarshalText(text []byte) error { return enum.Unmarshal(c, codeNames, text) }

// MarshalText writes the name.
func (r Reason) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText reads a name.
func (r *Reason) UnmarshalText(text []byte) error { return enum.Unmarshal(r, reasonNames, text) }

// MarshalText writes the name.
func (p Proof) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText reads a name.
func (p *Proof) UnmarshalText(text []byte) error { return enum.Unmarshal(p, proofNames, text) }

// MarshalText writes the name.
func (s SnapshotSource) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads a name.
func (s *SnapshotSource) UnmarshalText(text []byte) error {
	return enum.Unmarshal(s, sourceNames, text)
}

// MarshalText writes the name.
func (s BackendState) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads a name.
func (s *BackendState) UnmarshalText(text []byte) error { return enum.Unmarshal(s, backendNames, text) }

// MarshalText writes the sum in hexadecimal digits.
func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText reads what MarshalText writes.
func (h *Hash) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(h) {
		return errors.New("it is no SHA-256 sum in hexadecimal digits")
	}
	copy(h[:], b)
	return nil
}

// UUID spells 128 random bits in groups, so that neither people nor message filters take the id for a secret.
func UUID(random [16]byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", random[:4], random[4:6], random[6:8], random[8:10], random[10:])
}

// UnmarshalJSON reads a name. An empty one is no code, as the command line prints it for a job that was never sent.
func (c *ResultCode) UnmarshalJSON(text []byte) error {
	var name string
	if err := json.Unmarshal(text, &name); err != nil || name == "" {
		return err
	}
	return c.UnmarshalText([]byte(name))
}
