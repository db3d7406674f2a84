package output

import (
	"bufio"
	"context"
	"io"
	"strings"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
)

// maxReply bounds an answer that is typed in.
const maxReply = 1 << 10

// Interactive reports whether somebody can be asked.
func (c *Console) Interactive() bool { return IsTerminal(c.In) }

// Confirm states the consequences, and has the user agree to them, unless --yes has.
func (c *Console) Confirm(ctx context.Context, yes bool, consequences ...string) error {
	if yes {
		return nil
	}
	return c.ConfirmWith(ctx, "yes", "--yes", consequences...)
}

// ConfirmWith has the user type an answer. Without a terminal, it asks for the flags that a script gives instead.
func (c *Console) ConfirmWith(ctx context.Context, answer, flags string, consequences ...string) error {
	for _, line := range consequences {
		c.Note("%s.", line)
	}
	if !c.Interactive() {
		return exit.Usagef("not done. There is no terminal to ask at; to confirm it, give %s", flags)
	}
	reply, err := c.Ask(ctx, "Type "+answer+" to go on: ")
	if err != nil {
		c.Note("")
		return exit.With(exit.Failed, "not done: no answer was given").Next("run it again and type " + answer + ", or give " + flags)
	}
	if reply != answer {
		return exit.With(exit.Failed, "not done: the answer was not %s", answer)
	}
	return nil
}

// Ask shows a prompt, and reads a line. A read from a terminal cannot be taken back: when ctx ends first it is left to
// end with the process.
func (c *Console) Ask(ctx context.Context, prompt string) (string, error) {
	if err := c.write(c.Err, prompt); err != nil {
		return "", err
	}
	if c.typed == nil {
		c.typed = bufio.NewReader(io.LimitReader(c.In, maxReply))
	}
	type line struct {
		text string
		err  error
	}
	read := make(chan line, 1)
	go func() {
		text, err := c.typed.ReadString('\n')
		read <- line{text, err}
	}()
	select {
	case l := <-read:
		return strings.TrimSpace(l.text), l.err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
