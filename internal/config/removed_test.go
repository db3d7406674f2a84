package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/config"
)

// Ignored, such a variable would open the API to all local users.
func TestARemovedKeyIsRefusedWithItsReplacement(t *testing.T) {
	_, err := config.Load("", []string{"LANCEMASTER_ADMIN_AUTH=required"}, nil)

	if text := fmt.Sprint(err); !strings.Contains(text, "LANCEMASTER_ADMIN_AUTH was removed") || !strings.Contains(text, "http.auth") {
		t.Errorf("got %v", err)
	}
}
