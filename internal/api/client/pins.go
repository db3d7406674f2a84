package client

import (
	"context"
	"net/url"

	"github.com/lancemaster/lancemaster/internal/lance/pins"
)

// Pins lists those of a table.
func (c *Client) Pins(ctx context.Context, table string) (pins.TablePins, error) {
	return get[pins.TablePins](ctx, c, "listing the pins", url.Values{"table": {table}}, "/pins")
}
