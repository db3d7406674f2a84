package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lancemaster/lancemaster/internal/api/notice"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

func (s *Server) registerNotices() {
	register(s, operation{id: "tables-changed", method: http.MethodPost, path: "/tables/changed", role: authz.RoleNotify, access: reads, scoped: true, pushed: true,
		summary: "Say that tables were written, so that they are looked at now"}, s.tablesChanged)
}

// Changed names tables that were written. Stores send their notifications in the same form, or in one of package notice.
type Changed struct {
	_       struct{}     `additionalProperties:"true"`
	Tables  []string     `json:"tables,omitzero" doc:"as in a submission: lake/items, an address or a path"`
	Records []StoreEvent `json:"Records,omitzero" doc:"notifications of S3, and of stores like it; the envelopes of SNS, SQS and EventBridge are accepted, too"`

	delivery notice.Delivery
}

// UnmarshalJSON reads any of the forms.
func (c *Changed) UnmarshalJSON(data []byte) error {
	var document any
	if err := json.Unmarshal(data, &document); err != nil {
		return err
	}
	c.delivery = notice.Read(document)
	if _, object := document.(map[string]any); !object {
		return nil
	}
	type own Changed // without this method
	return json.Unmarshal(data, (*own)(c))
}

// StoreEvent is what a store tells of one object.
type StoreEvent struct {
	_  struct{} `additionalProperties:"true"`
	S3 struct {
		_      struct{} `additionalProperties:"true"`
		Bucket struct {
			_    struct{} `additionalProperties:"true"`
			Name string   `json:"name"`
		} `json:"bucket"`
		Object struct {
			_   struct{} `additionalProperties:"true"`
			Key string   `json:"key"`
		} `json:"object"`
	} `json:"s3"`
}

// Noticed says how many tables will be looked at.
type Noticed struct {
	Tables int    `json:"tables" doc:"that are under a rule, and are looked at now"`
	Next   string `json:"next,omitzero" doc:"what a person has to do, if SNS asks to confirm a subscription"`
}

func (s *Server) tablesChanged(ctx context.Context, in *struct{ Body Changed }) (Noticed, error) {
	delivery := in.Body.delivery
	if len(in.Body.Tables) == 0 && !delivery.Known {
		return Noticed{}, problem(refuse.CodeInvalid, "no table is named",
			`send {"tables": ["lake/items"]}, or a notification of S3: as it is, or as SNS, SQS or EventBridge deliver it`)
	}
	locators := delivery.Locators
	var refusal *refuse.Refusal
	s.cfg.State.Read(func(l *job.Live) {
		for _, name := range in.Body.Tables {
			var locator string
			if locator, refusal = catalog.Locate(l, name); refusal != nil {
				return
			}
			locators = append(locators, locator)
		}
	})
	if refusal != nil {
		return Noticed{}, refusal
	}
	for i, locator := range locators {
		if uri.Scheme(locator) == "file" { // where it costs nothing to follow links
			if found, err := s.cfg.Find(ctx, locator, ""); err == nil && found.Locator != locator {
				locators[i] = found.Locator
			}
		}
	}
	locators = s.cfg.Upkeep.Overview().Within(scope(ctx), locators) // a store reports all of its bucket, so the others are no error
	ruled, err := s.cfg.Upkeep.Changed(ctx, locators)
	return Noticed{Tables: ruled, Next: s.subscribed(ctx, delivery.Subscription)}, err
}

// subscribed logs what SNS says of a subscription, as nobody sees the answer that SNS gets. It returns the next step.
// That is a command, and not the notice's URL, which could lead anywhere.
func (s *Server) subscribed(ctx context.Context, to *notice.Subscription) (next string) {
	if to == nil {
		return ""
	}
	topic, token := fmt.Sprintf("%.512s", to.Topic), fmt.Sprintf("%.1024s", to.Token)
	if to.Ended {
		s.cfg.Logger.Warn("an SNS subscription has ended; its tables are still polled", "topic", topic, "by", actor(ctx))
		return ""
	}
	next = fmt.Sprintf("aws sns confirm-subscription --authenticate-on-unsubscribe true --topic-arn %s --token %s", safetext.Quoted(topic), safetext.Quoted(token))
	s.cfg.Logger.Warn("an SNS subscription waits to be confirmed", "topic", topic, "by", actor(ctx), "next", next)
	return next
}

// asPushed makes a request of a sender that cannot choose its headers one like any other. SNS calls its JSON text/plain,
// and can give a token only as the password in its URL.
func asPushed(c huma.Context, next func(huma.Context)) {
	r, _ := humago.Unwrap(c)
	r.Header.Set("Content-Type", "application/json")
	if _, token, basic := r.BasicAuth(); basic {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	next(c)
}
