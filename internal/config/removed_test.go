package config

import (
	"fmt"
	"strings"
	"testing"
)

// Ignored, such a variable would open the API to all local users.
func TestARemovedKeyIsRefusedWithItsReplacement(t *testing.T) {
	_, err := Load("", []string{"LANCEMASTER_ADMIN_AUTH=required"}, nil)

	if text := fmt.Sprint(err); !strings.Contains(text, "LANCEMASTER_ADMIN_AUTH was removed") || !strings.Contains(text, "http.auth") {
		t.Errorf("got %v", err)
	}
}
