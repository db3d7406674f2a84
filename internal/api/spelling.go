package api

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lancemaster/lancemaster/internal/api/lenient"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/value"
)

// Every call takes values as package value reads them. The document describes the canonical spellings, which answers have.

// anySpelling rewrites the query and the body of a call with the input I before the library reads them.
func anySpelling[I any](c huma.Context, next func(huma.Context)) {
	r, w := humago.Unwrap(c)
	query := r.URL.Query()
	for _, p := range c.Operation().Parameters {
		if err := respellParameter(query, p); err != nil {
			writeProblem(w, misspelled(fmt.Errorf("query.%s: %w", p.Name, err)))
			return
		}
	}
	r.URL.RawQuery = query.Encode()
	if body, ok := reflect.TypeFor[I]().FieldByName("Body"); ok && !c.Operation().SkipValidateBody {
		c = withBody(c, func(given io.Reader) ([]byte, error) {
			data, err := io.ReadAll(given)
			if err != nil || !json.Valid(data) {
				return data, err
			}
			return lenient.Rewrite(data, body.Type)
		})
	}
	next(c)
}

func misspelled(err error) *Problem {
	p := problem(refuse.CodeInvalid, err.Error(), "correct the request and send it again")
	p.Status, p.Title = http.StatusUnprocessableEntity, http.StatusText(http.StatusUnprocessableEntity)
	return p
}

func respellParameter(query url.Values, p *huma.Param) error {
	text := query.Get(p.Name)
	if p.In != "query" || text == "" {
		return nil
	}
	var words []string
	for _, word := range p.Schema.Enum {
		words = append(words, fmt.Sprint(word))
	}
	switch {
	case p.Schema.Type == huma.TypeInteger:
		n, err := value.Decimal(text)
		if err != nil {
			return err
		}
		text = strconv.FormatInt(n, 10)
	case p.Schema.Type == huma.TypeBoolean || slices.Equal(words, []string{"true", "false"}):
		b, err := value.Bool(text)
		if err != nil {
			return err
		}
		text = strconv.FormatBool(b)
	default:
		text, _ = value.Word(text, words...)
	}
	query[p.Name][0] = text
	return nil
}

// respell brings the words in the body of an input into the spellings of the journal.
func respell[I any](in *I) error {
	body := reflect.ValueOf(in).Elem().FieldByName("Body")
	if !body.IsValid() {
		return nil
	}
	if b, ok := body.Addr().Interface().(interface{ Respell() error }); ok {
		if err := b.Respell(); err != nil {
			return misspelled(err)
		}
	}
	return nil
}

// Respell respells each rule.
func (b *RulesBody) Respell() error { return RespellRules(b.Rules) }

// Respell respells each rule.
func (b *PlanBody) Respell() error { return RespellRules(b.Rules) }

// Respell respells each rule.
func (b *EditRulesBody) Respell() error {
	for i := range b.Rules {
		if err := RespellRule(&b.Rules[i].Rule); err != nil {
			return err
		}
	}
	return nil
}

// RespellRules brings rules into the spellings of the journal.
func RespellRules(rules []rule.Rule) error {
	for i := range rules {
		if err := RespellRule(&rules[i]); err != nil {
			return err
		}
	}
	return nil
}

// RespellRule is [rule.Rule.Respell] with an error that names the rule.
func RespellRule(r *rule.Rule) error {
	if err := r.Respell(); err != nil {
		return fmt.Errorf("the rule for %.80q: %w", r.Tables, err)
	}
	return nil
}
