package api

import (
	"bytes"
	"errors"
	"io"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// boundBody has a call's body counted before anything decodes it, and holds its memory until the call is answered.
func (s *Server) boundBody(c huma.Context, next func(huma.Context)) {
	claim := s.bodies.Claim()
	defer claim.Release()
	next(withBody(c, func(given io.Reader) ([]byte, error) { return claim.Read(c.Context(), given) }))
}

// Unread is the answer to a request whose body package bodies has not read.
func Unread(err error) *Problem {
	if refusal, ok := refuse.As(err); ok {
		return refused(refusal)
	}
	p := problem(refuse.CodeInvalid, "the request did not arrive whole: "+err.Error(), "send it again")
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		p.Status = http.StatusRequestEntityTooLarge
		p.Step = remedy.Do("send less")
	}
	return p
}

// withBody returns a call whose body is made from the given one. That happens at the first read, when the library has set
// its deadline. The request keeps its own body, by which the server knows whether all was read.
func withBody(c huma.Context, from func(given io.Reader) ([]byte, error)) huma.Context {
	return &replacedBody{humaContext: c, from: from}
}

type humaContext = huma.Context

type replacedBody struct {
	humaContext
	from func(io.Reader) ([]byte, error)
	body *bytes.Reader // nil until the first read
}

func (c *replacedBody) BodyReader() io.Reader { return c }
func (c *replacedBody) Unwrap() huma.Context  { return c.humaContext }

func (c *replacedBody) Read(p []byte) (int, error) {
	if c.body == nil {
		data, err := c.from(c.humaContext.BodyReader())
		if err != nil {
			return 0, err
		}
		c.body = bytes.NewReader(data)
	}
	return c.body.Read(p)
}
