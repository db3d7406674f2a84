// Package hermetic makes the tests that import it independent of how they were started. They get the umask 022 and the
// environment that variables.txt describes, and their children inherit no ignored or blocked signal.
package hermetic

import (
	"cmp"
	_ "embed"
	"errors"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
)

//go:embed variables.txt
var variables string

// marker is set for the children of a test. A test binary that runs as one keeps what the test has given it.
const marker = "HERMETIC_TEST"

func init() {
	if os.Getenv(marker) != "" {
		return
	}
	if err := errors.Join(unblockSignals(), resetVariables(), bypassProxies(), os.Setenv(marker, "1")); err != nil {
		panic(err)
	}
	catchIgnoredSignals()
	resetUmask()
}

// catchIgnoredSignals undoes nohup and a shell's & for children, in which a caught signal has its default action.
// This process still survives them. Go catches the other fatal signals by itself.
func catchIgnoredSignals() {
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
}

// bypassProxies adds loopback to the hosts that are reached directly, which Lance and Python do not do by themselves.
// The proxies stay for downloads.
func bypassProxies() error {
	hosts := cmp.Or(os.Getenv("no_proxy"), os.Getenv("NO_PROXY"))
	if hosts != "*" {
		hosts = strings.TrimSuffix("localhost,127.0.0.1,::1,"+hosts, ",")
	}
	return errors.Join(os.Setenv("no_proxy", hosts), os.Setenv("NO_PROXY", hosts))
}

func resetVariables() (err error) {
	for rule := range strings.FieldsSeq(regexp.MustCompile(`#.*`).ReplaceAllString(variables, "")) {
		if name, value, sets := strings.Cut(rule, "="); sets {
			err = errors.Join(err, os.Setenv(name, value))
			continue
		}
		prefix, isPrefix := strings.CutSuffix(rule, "%")
		for _, pair := range os.Environ() {
			name, _, _ := strings.Cut(pair, "=")
			if name == rule || isPrefix && strings.HasPrefix(name, prefix) {
				err = errors.Join(err, os.Unsetenv(name))
			}
		}
	}
	return err
}
