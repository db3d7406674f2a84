package endpoint

import (
	"context"
	"errors"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/worker/keyring"
)

// RenewKey asks the leader once for a new key to the table of a dispatch.
func (e *Endpoint) RenewKey(ctx context.Context, d *backend.TLanceIndexJobDispatch) (map[string]string, error) {
	var answer *report.TLanceIndexJobKey
	err := e.once(ctx, func(ctx context.Context, c *report.ReportServiceClient) (err error) {
		answer, err = c.RenewLanceIndexJobKey(ctx, permitRequest(d))
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case answer.Refused:
		return nil, &keyring.RefusedError{Cause: answer.Error, Action: answer.Action}
	case answer.Error != "":
		return nil, errors.New(answer.Error)
	}
	return answer.StorageOptions, nil
}
