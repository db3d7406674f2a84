package config_test

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/config"
)

func TestDeprecatedVariablesStillRestrict(t *testing.T) {
	const tls = " TLS_CERT_FILE=/c TLS_KEY_FILE=/k TLS_CA_FILE=/ca"
	for given, want := range map[string]string{
		"ADMIN_AUTH=required":                          "http.auth=required",
		"ADMIN_AUTH=required HTTP_AUTH=none":           "http.auth=required",
		"ADMIN_AUTH=none HTTP_AUTH=required":           "http.auth=required",
		"ADMIN_AUTH=none ADMIN_TLS=off":                "http.auth=none http.tls=off",
		"ADMIN_AUTH=yes":                               "",
		"ADMIN_AUHT=required":                          "",
		"ADMIN_TOKENS_FILE=/old":                       "http.tokens_file=/old",
		"ADMIN_TOKENS_FILE=/old HTTP_TOKENS_FILE=/new": "http.tokens_file=/new",
		"ADMIN_TLS=server" + tls:                       "http.tls=server",
		"ADMIN_TLS=mutual" + tls:                       "http.tls=server http.auth=required",
		"ADMIN_LISTEN=unix:/s":                         "http.listen=unix:/s http.auth=none",
		"ADMIN_LISTEN=unix:/s HTTP_LISTEN=127.0.0.1:1": "http.listen=127.0.0.1:1 http.auth=required",
		"ADMIN_LISTEN=0.0.0.0:9021":                    "http.listen=127.0.0.1:8030",
	} {
		cfg, err := config.Load("", strings.Fields(strings.ReplaceAll(" "+given, " ", " "+config.EnvPrefix)), nil)
		if (err != nil) != (want == "") {
			t.Errorf("%s: %v", given, err)
		}
		for _, pair := range strings.Fields(want) {
			if key, value, _ := strings.Cut(pair, "="); cfg.Values[key] != value {
				t.Errorf("%s: %s is %q, want %q", given, key, cfg.Values[key], value)
			}
		}
	}
}
