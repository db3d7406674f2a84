package cli

import (
	"context"
	"crypto/tls"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/compat"
)

// program is what the command lines of the first release use of this package.
func (a *cli) program() compat.Program {
	return compat.Program{
		Err: a.Err, Connect: a.connect, Clean: clean, TextOrFile: textOrFile,
		TLS: func() (*tls.Config, error) { return a.access.secure() },
		Print: func(value any, lines ...string) error {
			return a.print(value, func(out *page) {
				for _, line := range lines {
					fmt.Fprintln(out, line)
				}
			})
		},
		Inspect: func(ctx context.Context, file string) (any, error) { return backup.Inspect(ctx, file) },
		Usagef:  func(format string, args ...any) error { return usagef(format, args...) },
		Exit:    func(status int, message, next string) error { return &statusError{status, message, next} },
	}
}
