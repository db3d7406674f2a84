package hermetic

import (
	"cmp"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// oddStart runs its arguments with another umask, and with signals that are ignored and blocked.
const oddStart = `
import os, signal, sys
signals = [signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGPIPE, signal.SIGTERM, signal.SIGUSR1]
for number in signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP}:
    signal.signal(number, signal.SIG_IGN if number in signals else signal.SIG_DFL)
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
os.umask(0o077)
os.execvp(sys.argv[1], sys.argv[1:])
`

// TestMain lets the test binary stand in for a test that starts a child.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "exec" {
		panic(syscall.Exec("/usr/bin/env", append([]string{"env"}, os.Args[2:]...), os.Environ()))
	}
	os.Exit(m.Run())
}

func TestAChildInheritsNothingOfAnOddStart(t *testing.T) {
	python := cmp.Or(os.Getenv("LANCEMASTER_PYTHON"), "python3")
	const show = "cat /proc/self/environ /proc/self/status"
	process := []string{"Umask:\t0022\n", "SigBlk:\t0000000000000000\n", "0000000\nSigCgt:"} // the last is the end of SigIgn
	for _, c := range []struct {
		name          string
		command, want []string
	}{
		{"Go", append([]string{os.Args[0], "exec"}, strings.Fields(show)...), process},
		{"Python", []string{python, "-Bc", "import hermetic, subprocess, sys; subprocess.run(sys.argv[1].split())", show}, process},
		{"make", []string{"env", "LANCEMASTER_ADDR=inherited", "make", "-C", "../../..", "--eval=show: ; @" + show, "show"}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), python, append([]string{"-c", oddStart}, c.command...)...)
			cmd.Env = []string{
				"PATH=" + os.Getenv("PATH"), "LANCEMASTER_TEST_SEED=7", "NO_PROXY=mirror",
				"AWS_PROFILE=inherited", "AWS_EC2_METADATA_DISABLED=inherited", "CDPATH=inherited", "TZ=inherited",
			}

			out, err := cmd.CombinedOutput()

			if err != nil || strings.Contains(string(out), "=inherited") {
				t.Fatalf("%v: %q", err, out)
			}
			set := []string{"LANCEMASTER_TEST_SEED=7", "AWS_EC2_METADATA_DISABLED=true", "TZ=UTC", "no_proxy=localhost,127.0.0.1,::1,mirror"}
			for _, want := range append(set, c.want...) {
				if !strings.Contains(string(out), want) {
					t.Errorf("no %q in %q", want, out)
				}
			}
		})
	}
}
