package objectstore

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// A token in this machine's environment does not go to an endpoint that a catalog names.
func TestAzureKeepsTheMachinesToken(t *testing.T) {
	t.Setenv("AZURE_STORAGE_SAS_TOKEN", "sig=hunter2")
	store, err := new(Client).Connect(t.Context(), storage.Location{Provider: storage.Azure, Bucket: "lake"}, map[string]string{"azure_storage_endpoint": "https://elsewhere.example"})
	if s, ok := store.(*azureStore); err != nil || !ok || strings.Contains(s.client.URL(), "hunter2") {
		t.Errorf("the token is in the address, or there is none: %v", err)
	}
}
