package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/config"
)

// from loads key=value pairs from one source.
func from(t *testing.T, source config.Source, pairs string) (config.Config, error) {
	t.Helper()
	var yaml string
	var env []string
	flags := map[string]string{}
	for pair := range strings.FieldsSeq(pairs + " tls.cert_file=/c tls.key_file=/k tls.ca_file=/ca") {
		key, value, _ := strings.Cut(pair, "=")
		switch source {
		case config.SourceFile:
			yaml += fmt.Sprintf("%s: %q\n", key, value)
		case config.SourceEnvironment:
			env = append(env, config.EnvPrefix+strings.ToUpper(strings.ReplaceAll(key, ".", "_"))+"="+value)
		default:
			flags[key] = value
		}
	}
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	return config.Load(path, env, flags)
}

// exposure says where the API is served, and to whom.
func exposure(c config.Config, err error) string {
	if err != nil {
		key, _, _ := strings.Cut(strings.ReplaceAll(err.Error(), ":", " "), " ")
		return "refused for " + key
	}
	var words []string
	if !c.ProbesOnly {
		words = append(words, c.HTTPListen, c.HTTPTLS)
	}
	if c.AdminListen != "" {
		words = append(words, c.AdminListen, c.AdminTLS)
	}
	if c.Anonymous() {
		words = append(words, "anonymous")
	}
	return strings.TrimSpace(strings.Join(words, " ") + " " + c.TokensFile)
}

func TestFormerKeysOpenNothing(t *testing.T) {
	const openRaft = "raft.listen=10.0.0.1:9010 "
	for _, c := range []struct{ given, want, ofVariables string }{
		{"", "127.0.0.1:8030 off anonymous", ""},
		// Configurations of the first release.
		{"admin.listen=127.0.0.1:1", "127.0.0.1:1 off anonymous", ""},
		{"admin.listen=unix:/s http.listen=127.0.0.1:1", "unix:/s off anonymous", ""},
		{"http.listen=0.0.0.0:8030", "127.0.0.1:9021 off anonymous", ""},
		{"http.listen=0.0.0.0:8030 http.tls=mutual", "127.0.0.1:9021 off anonymous", ""},
		{"http.listen=0.0.0.0:8030 http.tls=server admin.auth=required", "127.0.0.1:9021 off", ""},
		{"http.listen=0.0.0.0:8030 raft.trusted_network=true " + openRaft, "127.0.0.1:9021 off anonymous", ""},
		{"admin.listen=0.0.0.0:9021 admin.tls=mutual", "0.0.0.0:9021 mutual", ""},
		{"admin.listen=0.0.0.0:9021 admin.tls=server admin.auth=required admin.tokens_file=/old", "0.0.0.0:9021 server /old", ""},
		// Release 0.2.0 started with the variables, and served the API on http.listen.
		{"admin.auth=required", "127.0.0.1:9021 off", "127.0.0.1:8030 off"},
		{"admin.tokens_file=/old", "127.0.0.1:9021 off anonymous /old", "127.0.0.1:8030 off anonymous /old"},
		{"admin.tls=server", "127.0.0.1:9021 server anonymous", "127.0.0.1:8030 server anonymous"},
		{"admin.tls=mutual", "127.0.0.1:9021 mutual", "127.0.0.1:8030 server"},
		{"admin.listen=0.0.0.0:9021", "refused for admin.tls", "127.0.0.1:8030 off anonymous"},
		{"admin.listen=127.0.0.1:9021 http.listen=127.0.0.1:9021", "refused for admin.listen", "127.0.0.1:9021 off anonymous"},
		{"http.listen=0.0.0.0:8030 trusted_network=true admin.auth=required", "127.0.0.1:9021 off", "0.0.0.0:8030 off"},
		{"http.listen=0.0.0.0:8030 trusted_network=true admin.listen=127.0.0.1:1", "127.0.0.1:1 off anonymous", "0.0.0.0:8030 off 127.0.0.1:1 off"},
		// Both kinds of keys.
		{"admin.listen=127.0.0.1:1 http.auth=none", "127.0.0.1:8030 off 127.0.0.1:1 off anonymous", ""},
		{"admin.auth=required http.auth=none", "127.0.0.1:8030 off", ""},
		{"admin.auth=none http.auth=required", "127.0.0.1:8030 off", ""},
		{"admin.listen=unix:/s http.auth=none", "127.0.0.1:8030 off unix:/s off anonymous", ""},
		{"admin.listen=unix:/s http.tokens_file=/new", "127.0.0.1:8030 off unix:/s off /new", ""},
		{"admin.tokens_file=/old http.tokens_file=/new", "127.0.0.1:8030 off anonymous /new", ""},
		{"http.listen=0.0.0.0:8030 trusted_network=true", "0.0.0.0:8030 off", ""},
		// Mistakes.
		{"http.listen=0.0.0.0:8030 http.auth=required", "refused for http.tls", ""},
		{"http.listen=0.0.0.0:8030 http.tokens_file=/new raft.trusted_network=true", "refused for http.tls", ""},
		{"http.tls=mutual http.auth=required", "refused for http.tls", ""},
		{"raft.trusted_network=false " + openRaft, "refused for raft.tls", ""},
		{"admin.auth=yes", "refused for admin.auth", ""},
		{"admin.tokens_file=relative", "refused for admin.tokens_file", ""},
		{"admin.listen=unix:relative", "refused for admin.listen", ""},
		{"admin.listen=unix:/s admin.tls=server", "refused for admin.tls", ""},
	} {
		for _, source := range []config.Source{config.SourceFile, config.SourceEnvironment, config.SourceFlag} {
			want := c.want
			if source == config.SourceEnvironment && c.ofVariables != "" {
				want = c.ofVariables
			}
			cfg, err := from(t, source, c.given)
			if got := exposure(cfg, err); got != want {
				t.Errorf("%s, from %s: %s, want %s; %v", c.given, source, got, want, err)
			}
			if err != nil {
				continue
			}
			var shown []string
			for _, f := range cfg.Shown() {
				shown = append(shown, f.Key+"="+cfg.Values[f.Key])
			}
			again := strings.NewReplacer("tls.cert_file=/c", "", "tls.key_file=/k", "", "tls.ca_file=/ca", "").Replace(strings.Join(shown, " "))
			if got := exposure(from(t, config.SourceFile, again)); got != want {
				t.Errorf("%s, from %s: the file of config show gives %s, want %s", c.given, source, got, want)
			}
		}
	}
}

func TestAFlagLiftsNoRestrictionOfTheAdminPort(t *testing.T) {
	flags := map[string]string{"http.auth": "none"}
	env := []string{"LANCEMASTER_ADMIN_AUTH=required"}
	if got := exposure(config.Load("", env, flags)); got != "127.0.0.1:8030 off anonymous" {
		t.Errorf("without the port: %s", got)
	}
	if got := exposure(config.Load("", append(env, "LANCEMASTER_ADMIN_LISTEN=127.0.0.1:1"), flags)); got != "127.0.0.1:8030 off 127.0.0.1:1 off" {
		t.Errorf("with the port: %s", got)
	}
}

func TestAMistypedFormerVariableIsRefused(t *testing.T) {
	if _, err := from(t, config.SourceEnvironment, "admin.auht=required"); err == nil {
		t.Error("it would have left the API open")
	}
}
