package settings

import (
	"errors"
	"net/url"
	"strings"
	"unicode"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// The events that a webhook can get.
const (
	EventCommitted    = "job.committed"
	EventNotCommitted = "job.not_committed"
	EventUnknown      = "job.unknown"
	EventBehind       = "tables.behind"
	EventLowRecall    = "indexes.low_recall" // from feature level 2 on
	EventAttention    = "tables.attention"   // from feature level 4 on
)

var webhookEvents = []string{EventCommitted, EventNotCommitted, EventUnknown, EventBehind, EventLowRecall, EventAttention}

// allEvents is the default of webhook.events. Clusters have it in their journals, so it stands for newer events, too.
const allEvents = EventCommitted + "," + EventNotCommitted + "," + EventUnknown + "," + EventBehind

// Notifies reports whether the webhook wants to hear of an event.
func (s Settings) Notifies(event string) bool {
	return s.WebhookURL != "" && (s.WebhookEvents == allEvents || strings.Contains(","+s.WebhookEvents+",", ","+event+","))
}

// checkEvents refuses an event that an older master would not know.
func checkEvents(level int32, s Settings) *refuse.Refusal {
	if level < 2 && strings.Contains(s.WebhookEvents, EventLowRecall) {
		return refuse.AboveLevel("the event "+EventLowRecall, 2, level)
	}
	if level < reason.Level && strings.Contains(s.WebhookEvents, EventAttention) {
		return refuse.AboveLevel("the event "+EventAttention, reason.Level, level)
	}
	return nil
}

const maxAddress = 2000

// reference checks where a secret is.
func reference(v string) (canonical, fault string) {
	if v == "" || IsReference(v) {
		return v, ""
	}
	return "", "it must say where the secret is, file:/absolute/path or env:NAME, and not the secret itself"
}

// IsReference reports whether a setting says where its value is on each master.
func IsReference(v string) bool {
	kind, name, _ := strings.Cut(v, ":")
	return len(v) <= maxAddress && !strings.ContainsFunc(v, func(r rune) bool { return !unicode.IsPrint(r) }) &&
		(kind == "env" && name != "" || kind == "file" && strings.HasPrefix(name, "/"))
}

// webAddress checks the address of a webhook.
func webAddress(v string) (canonical, fault string) {
	if v == "" || IsReference(v) {
		return v, ""
	}
	switch u, err := ParseWebAddress(v); {
	case err != nil || len(v) > maxAddress:
		return "", "it must be an address like https://host/path"
	case u.User != nil || safetext.ContainsSecret(v):
		return "", "the address holds a secret; write it to a file on each master, and give file:/absolute/path"
	}
	return v, ""
}

// ParseWebAddress reads an address of http or https. Its error does not show it.
func ParseWebAddress(v string) (*url.URL, error) {
	u, err := url.Parse(v)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("it is no address like https://host/path")
	}
	return u, nil
}
