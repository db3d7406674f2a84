package job

import (
	"errors"
	"net/url"
	"strings"
	"unicode"
)

// What a webhook can be told.
const (
	TellCommitted    = "job.committed"
	TellNotCommitted = "job.not_committed"
	TellUnknown      = "job.unknown"
	TellBehind       = "tables.behind"
	TellLowRecall    = "indexes.low_recall" // from feature level 2 on
)

var webhookEvents = []string{TellCommitted, TellNotCommitted, TellUnknown, TellBehind, TellLowRecall}

// allEvents is the default of webhook.events. Clusters have it in their journals, so it stands for newer events, too.
const allEvents = TellCommitted + "," + TellNotCommitted + "," + TellUnknown + "," + TellBehind

// Tells reports whether the webhook wants to hear of an event.
func (s Settings) Tells(event string) bool {
	return s.WebhookURL != "" && (s.WebhookEvents == allEvents || strings.Contains(","+s.WebhookEvents+",", ","+event+","))
}

// checkEvents refuses an event that an older master would not know.
func checkEvents(level int32, s Settings) *Refusal {
	if level < 2 && strings.Contains(s.WebhookEvents, TellLowRecall) {
		return aboveLevel("the event "+TellLowRecall, 2, level)
	}
	return nil
}

// told moves the webhook's place in the log.
func told(v View, p Position, c Told) (Change, *Refusal) {
	cluster := v.Cluster()
	if c.Event > p.Index {
		return Change{}, invalid("event %d has not happened: the log is at %d", c.Event, p.Index)
	}
	if c.Event <= cluster.Told {
		return Change{Answer: Answer{Existing: true}}, nil
	}
	cluster.Told = c.Event
	return Change{Cluster: &cluster}, nil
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
	case u.User != nil || holdsSecret(v):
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
