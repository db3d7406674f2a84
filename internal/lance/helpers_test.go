package lance_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

func read(ctx context.Context, locator string) (*lance.Dataset, error) {
	return new(inspect.Reader).Open(ctx, locator, nil)
}

func openFixture(t testing.TB, name string) *lance.Dataset {
	t.Helper()
	d, err := read(t.Context(), lancetest.FixtureLocator(t, name))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// fixtureManifest returns the bytes and version of a fixture's latest manifest.
func fixtureManifest(t testing.TB, name string) ([]byte, int64) {
	t.Helper()
	d := openFixture(t, name)
	b, err := os.ReadFile(filepath.Join(lancetest.Fixture(t, name), d.ManifestPath))
	if err != nil {
		t.Fatal(err)
	}
	return b, d.Version
}

func openBytes(t testing.TB, b []byte) (*lance.Dataset, error) {
	t.Helper()
	return inspect.OpenSource(t.Context(), lancetest.OneVersion(1, b), false)
}
