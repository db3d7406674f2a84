// Command readplans prints as JSON what the plan reader finds in each of some logs, for plans.py.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

type result struct {
	Queries []planlog.Query `json:"queries"`
	Stats   planlog.Stats   `json:"stats"`
	Rest    string          `json:"rest"`
}

// main reads a JSON object of logs by name, and writes one of results. With an argument, it writes the variables that turn the log on.
func main() {
	if len(os.Args) > 1 {
		fmt.Printf("{%q: %q}\n", planlog.Variable, planlog.Setting)
		return
	}
	var logs map[string]string
	if err := json.NewDecoder(os.Stdin).Decode(&logs); err != nil {
		log.Fatal(err)
	}
	results := map[string]result{}
	for name, text := range logs {
		var rest strings.Builder
		reader := planlog.NewReader(&rest)
		if _, err := reader.Write([]byte(text)); err != nil {
			log.Fatal(err)
		}
		if err := reader.Close(); err != nil {
			log.Fatal(err)
		}
		queries := append([]planlog.Query{}, append(reader.Queries(), reader.Tableless()...)...)
		results[name] = result{Queries: queries, Stats: reader.Stats(), Rest: rest.String()}
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}
