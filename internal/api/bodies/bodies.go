// Package bodies reads the JSON bodies of requests within a bound on the memory of all of them. Decoding can make a body
// hundreds of times larger, so its values are counted first, and it waits until there is room for them.
package bodies

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// Bounds of one body. Numbers are cheap and vectors have many, so they are counted apart.
const (
	MaxBytes   = 1 << 20
	MaxItems   = 10_000 // of one list or object, besides numbers
	MaxValues  = 50_000 // besides numbers
	MaxNumbers = 400_000
)

// Bounds of all bodies together.
const (
	maxReceived = 32 << 20  // bytes
	maxDecoded  = 128 << 20 // estimated bytes
	// What is smaller does not count, so that large requests never keep the usual ones out. The number of connections
	// bounds those.
	smallReceived, smallDecoded = 16 << 10, 64 << 10
	// patience is how long a body waits for room.
	patience = 10 * time.Second
)

// What a body takes in all its decoded forms together, in bytes. A mark is a comma or a bracket within a string, which may
// be a list or a document of its own.
const perByte, perNumber, perMark, perValue = 8, 256, 256, 1024

// Budget is the memory for the bodies of one server.
type Budget struct{ received, decoded *semaphore.Weighted }

// NewBudget returns one that is unused.
func NewBudget() *Budget {
	return &Budget{received: semaphore.NewWeighted(maxReceived), decoded: semaphore.NewWeighted(maxDecoded)}
}

// Claim is what one request has of a Budget.
type Claim struct {
	budget            *Budget
	received, decoded int64
}

// Claim returns one that has nothing yet. The caller releases it when the request is answered.
func (b *Budget) Claim() *Claim { return &Claim{budget: b} }

// Release gives everything back.
func (c *Claim) Release() {
	c.budget.received.Release(c.received)
	c.budget.decoded.Release(c.decoded)
	c.received = 0
	c.decoded = 0
}

func busy() error {
	return refuse.With(refuse.CodeUnavailable, "this master has too many large requests at once; nothing was changed", "try again shortly")
}

// Receive reads a body that is not decoded here. Bytes count as they arrive, so a slow sender holds only what it has sent.
// The error is a *refuse.Refusal, a *http.MaxBytesError, or that of the reader.
func (c *Claim) Receive(body io.Reader) ([]byte, error) {
	var data bytes.Buffer
	for {
		_, err := io.CopyN(&data, body, smallReceived)
		if data.Len() > MaxBytes {
			return nil, &http.MaxBytesError{Limit: MaxBytes}
		}
		if more := int64(data.Len()) - smallReceived - c.received; more > 0 {
			if !c.budget.received.TryAcquire(more) { // to wait with a part of it could block all
				return nil, busy()
			}
			c.received += more
		}
		if errors.Is(err, io.EOF) {
			return data.Bytes(), nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// Read is Receive for a body that will be decoded. It returns once there is room for that.
func (c *Claim) Read(ctx context.Context, body io.Reader) ([]byte, error) {
	data, err := c.Receive(body)
	if err != nil {
		return nil, err
	}
	size, err := decodedSize(data)
	if err != nil {
		return nil, err
	}
	if size <= smallDecoded {
		return data, nil
	}
	size = min(size, maxDecoded)
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if c.budget.decoded.Acquire(ctx, size) != nil {
		return nil, busy()
	}
	c.decoded += size
	return data, nil
}

// decodedSize estimates the memory of a decoded document, and refuses one with too many values. Whoever decodes it
// reports what is no JSON.
func decodedSize(data []byte) (int64, error) {
	tokens := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	var values, numbers, marks int
	items := []int{0} // of the document, and of each list or object that is open
	for {
		within, position := tokens.StackIndex(tokens.StackDepth())
		token, err := tokens.ReadToken()
		if err != nil {
			return int64(perByte*len(data) + perNumber*numbers + perMark*marks + perValue*values), nil //nolint:nilerr // see above
		}
		inner := len(items) - 1
		switch kind := token.Kind(); {
		case kind == '}' || kind == ']':
			items = items[:inner]
			continue
		case within == '{' && position%2 == 0: // a name
			continue
		case kind == '0' && within != '{':
			numbers++
		default:
			values++
			items[inner]++
			if kind == '{' || kind == '[' {
				items = append(items, 0)
			}
			if kind == '"' {
				marks += countMarks(token.String())
			}
		}
		switch {
		case items[inner] > MaxItems:
			return 0, tooMany(fmt.Sprintf("%.100q has more than %d items", "body"+tokens.StackPointer().Parent(), MaxItems))
		case values > MaxValues:
			return 0, tooMany(fmt.Sprintf("the body has more than %d values", MaxValues))
		case numbers > MaxNumbers:
			return 0, tooMany(fmt.Sprintf("the body has more than %d numbers", MaxNumbers))
		}
	}
}

func countMarks(text string) (marks int) {
	for i := range len(text) {
		if text[i] == ',' || text[i] == '{' || text[i] == '[' {
			marks++
		}
	}
	return marks
}

func tooMany(what string) error {
	return refuse.With(refuse.CodeInvalid, what+"; nothing was changed", "send less in one request")
}
