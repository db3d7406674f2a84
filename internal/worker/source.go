package worker

import (
	"embed"
	"errors"
	"os"
	"path/filepath"

	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance/tiers"
)

//go:embed engine/*.py engine/damage/*.py engine/erasure/*.py engine/indexes/*.py engine/integrity/*.py engine/keys/*.py
//go:embed engine/calls/*.py engine/lancelib/*.py engine/maintenance/*.py engine/quality/*.py engine/redaction/*.py engine/readback/*.py engine/safety/*.py
var engine embed.FS

// unpack writes the engine into a child's folder.
func unpack(dir string, compiled bytecode) error {
	err := os.CopyFS(dir, engine)
	write := func(path string, content []byte) {
		path = filepath.Join(dir, path)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600))
	}
	write("engine/pylance.txt", []byte(readers.Pylance))
	write("engine/safety/compatibility.json", []byte(readers.CompatibilityJSON))
	write("engine/safety/formats.json", []byte(readers.FormatsJSON))
	write("engine/safety/applications.json", []byte(application.FactsJSON))
	write("engine/maintenance/tiers.json", []byte(tiers.LimitsJSON))
	for path, content := range compiled {
		write(path, content)
	}
	return err
}
