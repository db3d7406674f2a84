package app

import (
	"errors"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/config"
)

func TestWhichPortsAdmitOtherUsers(t *testing.T) {
	for setting, want := range map[string]string{
		"node_id=a": "", "http.auth=required": "report backend", "http.auth=none": "report backend",
		"backend.token=env:TOKEN": "report backend", "trusted_network=true": "raft report backend",
	} {
		key, value, _ := strings.Cut(setting, "=")
		cfg, err := config.Load("", nil, map[string]string{key: value})
		if err != nil {
			t.Fatal(err)
		}
		var open []string
		for _, use := range []tlsconf.Use{tlsconf.UseRaft, tlsconf.UseReport, tlsconf.UseBackend} {
			if (&App{cfg: cfg}).trust(use) == nil {
				open = append(open, string(use))
			}
		}
		if got := strings.Join(open, " "); got != want {
			t.Errorf("with %s: %q, want %q", setting, got, want)
		}
	}
}

func TestJobsGoToNoOtherMachineInTheClear(t *testing.T) {
	for address, want := range map[string]error{"127.0.0.2:9060": nil, "[::1]:9060": nil, "192.0.2.1:9060": errInTheClear} {
		if err := onlyLoopback("tcp", address, nil); !errors.Is(err, want) {
			t.Errorf("%s: %v", address, err)
		}
	}
	for _, c := range []struct {
		cfg     config.Config
		guarded bool
	}{{config.Config{BackendTLS: "off"}, true}, {config.Config{BackendTLS: "server"}, false}, {config.Config{BackendTLS: "off", TrustedNetwork: true}, false}} {
		dialer := backendDialer(c.cfg)
		if guarded := dialer.Control != nil; guarded != c.guarded {
			t.Errorf("with backend.tls %s and trusted_network %t: %t", c.cfg.BackendTLS, c.cfg.TrustedNetwork, guarded)
		}
	}
}
