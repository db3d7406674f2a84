package job

import "encoding/json"

// UnmarshalJSON reads a name. An empty one is no code, as the command line prints it for a job that was never sent.
func (c *ResultCode) UnmarshalJSON(text []byte) error {
	var name string
	if err := json.Unmarshal(text, &name); err != nil || name == "" {
		return err
	}
	return c.UnmarshalText([]byte(name))
}
