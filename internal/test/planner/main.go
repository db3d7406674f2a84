// Command planner makes plans as a worker does, for the tests that run the engine without one. Each line of its input is a
// question with the table's address and storage options, and each line of its output is an answer.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"

	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/lance/tiers"
	"github.com/lancemaster/lancemaster/internal/worker/plans"
)

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var files tablefs.FS
	var planner plans.Planner
	for {
		var line struct {
			Table    string
			Options  map[string]string
			Limits   tiers.Limits // a test may have smaller ones
			Question plans.Question
		}
		err := in.Decode(&line)
		if err == nil {
			planner.Limits = line.Limits
			err = out.Encode(planner.Answer(context.Background(), &files, line.Table, line.Options, line.Question))
		}
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}
