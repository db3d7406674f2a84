package webhook

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/leader/refresh"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// event is the body, a CloudEvent in JSON.
type event struct {
	SpecVersion string         `json:"specversion"`
	ID          string         `json:"id"`
	Source      string         `json:"source"`
	Type        string         `json:"type"`
	Subject     string         `json:"subject,omitzero"` // the table
	Time        time.Time      `json:"time"`
	ContentType string         `json:"datacontenttype"`
	Data        map[string]any `json:"data"`
}

// notification is one message to be posted.
type notification struct {
	kind, id, subject string
	at                time.Time
	data              map[string]any
	index             uint64 // in the Raft log, of a job's event
}

// post makes one attempt. A message of a kind that is not wanted counts as delivered.
func (t *teller) post(ctx context.Context, n notification) error {
	var cluster job.Cluster
	var settings settings.Settings
	t.cfg.State.Read(func(l *job.Live) { cluster, settings = l.Cluster(), l.Settings() })
	if !settings.Notifies(n.kind) || n.index != 0 && n.index <= cluster.Told { // the latter was for a webhook that has been removed
		return nil
	}
	id := fmt.Sprintf("%d-%s", cluster.ClusterID, n.id)
	body, err := json.Marshal(event{
		SpecVersion: "1.0", ID: id, Source: fmt.Sprintf("/lancemaster/clusters/%d", cluster.ClusterID), Type: "lancemaster." + n.kind,
		Subject: n.subject, Time: n.at.UTC(), ContentType: "application/json", Data: n.data,
	})
	if err != nil {
		return fmt.Errorf("the message cannot be written as JSON: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, postTime)
	defer cancel()
	message, err := t.message(ctx, settings, id, body)
	if err == nil {
		if message.To.String() == t.gone {
			return errGone
		}
		_, err = t.cfg.Post(ctx, message)
	}
	t.metrics.posted(err)
	if answer, ok := errors.AsType[*refresh.StatusError](err); ok && answer.Status == http.StatusGone {
		t.cfg.Logger.Error("the webhook is gone; events wait until webhook.url is changed", "error", err)
		t.gone = message.To.String()
		return errGone
	}
	if err == nil {
		t.acceptedCount++
		t.rest, t.dirty = 0, t.dirty || n.index != 0
		t.setFault(nil)
	}
	return err
}

// message addresses and signs a body as Standard Webhooks says.
func (t *teller) message(ctx context.Context, values settings.Settings, id string, body []byte) (m refresh.Message, err error) {
	address := values.WebhookURL
	if m.Private = settings.IsReference(address); m.Private {
		if address, err = t.cfg.Resolver.Resolve(ctx, address); err != nil {
			return m, fmt.Errorf("the webhook's address is not to be had: %w", err)
		}
	}
	if m.To, err = settings.ParseWebAddress(strings.TrimSpace(address)); err != nil {
		return m, fmt.Errorf("the webhook's address cannot be used: %w", err)
	}
	m.Body = body
	m.Header = http.Header{}
	m.Header.Set("Content-Type", "application/cloudevents+json")
	m.Header.Set("Webhook-Id", id)
	if values.WebhookSecret == "" {
		return m, nil
	}
	secret, err := t.cfg.Resolver.Resolve(ctx, values.WebhookSecret)
	if err != nil {
		return m, fmt.Errorf("the webhook's secret is not to be had: %w", err)
	}
	key, err := keyOf(secret)
	if err != nil {
		return m, err
	}
	m.Secret = secret
	now := strconv.FormatInt(t.cfg.Now().Unix(), 10)
	m.Header.Set("Webhook-Timestamp", now)
	m.Header.Set("Webhook-Signature", signature(key, id, now, body))
	return m, nil
}

// keyOf reads a secret as Standard Webhooks writes it.
func keyOf(secret string) ([]byte, error) {
	const shortest = 24
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(strings.TrimSpace(secret), "whsec_"))
	if err != nil || len(key) < shortest {
		return nil, errors.New("the webhook's secret is not 24 bytes or more in base64; make one with: openssl rand -base64 32")
	}
	return key, nil
}

func signature(key []byte, id, at string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	_, _ = fmt.Fprintf(mac, "%s.%s.%s", id, at, body) // a hash does not fail
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// sumOf is the same for the same tables.
func sumOf(tables []report.Behind) string {
	locators := make([]string, 0, len(tables))
	for _, b := range tables {
		locators = append(locators, b.Locator)
	}
	slices.Sort(locators)
	sum := sha256.Sum256([]byte(strings.Join(locators, "\n")))
	return hex.EncodeToString(sum[:8])
}
