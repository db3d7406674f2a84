// Package notice reads the event notifications of S3, in whatever envelopes they are delivered: those of SNS, SQS,
// Lambda and EventBridge, also one inside another. It only reads; no URL in a notice is ever fetched.
package notice

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// maxDepth bounds the nesting. The deepest real delivery, S3 in SNS in SQS in a batch, has 8 levels.
const maxDepth = 16

// Delivery is what one request says.
type Delivery struct {
	// Known is false if it has no form that Amazon sends. Envelopes with other messages are known: a refusal would
	// only have them delivered again.
	Known bool
	// Locators are the tables with a new version, sorted, each once.
	Locators []string
	// Subscription is set if SNS says that one begins or ends.
	Subscription *Subscription
}

// Subscription is that of an SNS topic. SNS delivers nothing until somebody confirms it with the token.
type Subscription struct {
	Topic, Token string
	Ended        bool
}

// Read reads a decoded JSON document.
func Read(document any) Delivery {
	var d Delivery
	d.read(document, 0)
	slices.Sort(d.Locators)
	d.Locators = slices.Compact(d.Locators)
	return d
}

func (d *Delivery) read(value any, depth int) {
	if depth > maxDepth {
		return
	}
	switch v := value.(type) {
	case string: // envelopes carry their message as text
		var message any
		if json.Unmarshal([]byte(v), &message) == nil {
			d.read(message, depth+1)
		}
	case []any:
		for _, item := range v {
			d.read(item, depth+1)
		}
	case map[string]any:
		d.event(v)
		for _, key := range envelopeKeys {
			if inner, ok := v[key]; ok {
				d.Known = d.Known || key != "Records" || len(field[[]any](v, key)) > 0
				d.read(inner, depth+1)
			}
		}
	}
}

// envelopeKeys are where envelopes have their contents.
var envelopeKeys = []string{
	"Records",          // S3, and the events of Lambda
	"Messages", "Body", // SQS: ReceiveMessage
	"body",           // SQS: Lambda and EventBridge Pipes
	"Sns", "Message", // SNS: Lambda, and all others
}

// event reads what an object says itself.
func (d *Delivery) event(v map[string]any) {
	switch kind := field[string](v, "Type"); {
	case v["s3"] != nil:
		key := field[string](v, "s3", "object", "key")
		if decoded, err := url.QueryUnescape(key); err == nil { // else the store does not encode its keys
			key = decoded
		}
		d.written(field[string](v, "s3", "bucket", "name"), key)
	case v["detail-type"] != nil: // EventBridge has keys as they are, from S3 and from CloudTrail
		d.written(field[string](v, "detail", "bucket", "name"), field[string](v, "detail", "object", "key"))
		d.written(field[string](v, "detail", "requestParameters", "bucketName"), field[string](v, "detail", "requestParameters", "key"))
	case kind == "SubscriptionConfirmation", kind == "UnsubscribeConfirmation":
		d.Subscription = &Subscription{
			Topic: field[string](v, "TopicArn"), Token: field[string](v, "Token"), Ended: kind == "UnsubscribeConfirmation",
		}
	case field[string](v, "Event") != "s3:TestEvent":
		return
	}
	d.Known = true
}

// written notes the table of an object that is a version of one.
func (d *Delivery) written(bucket, key string) {
	path := "/" + key
	end := strings.LastIndex(path, "/_versions/")
	if end < 0 || bucket == "" {
		return
	}
	if locator, err := uri.Normalize("s3://" + bucket + uri.EscapePath(path[:end])); err == nil {
		d.Locators = append(d.Locators, locator)
	}
}

// field returns the value at a path; zero if there is none of this type.
func field[T any](value any, path ...string) T {
	for _, key := range path {
		object, _ := value.(map[string]any)
		value = object[key]
	}
	found, _ := value.(T)
	return found
}
