package catalog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Bounds on catalogs. Those on options are the wire's.
const (
	MaxName           = 64
	MaxOptions        = 64
	MaxOptionKey      = 256
	MaxOptionValue    = 4096
	MaxFrontends      = 16
	MinRefreshTimeout = times.Duration(100 * time.Millisecond)
	MaxRefreshTimeout = times.Duration(10 * time.Minute)
)

// Check refuses a catalog that is malformed, or that would store a secret.
// A name has 1 to 64 of the characters A-Z a-z 0-9 _ . - and begins with a letter,
// a digit or _.
func Check(c *Catalog) *refuse.Refusal {
	if refusal := checkCatalogName(c.Name); refusal != nil {
		return refusal
	}
	if refusal := refuse.CheckLine("the store identity", c.Store, safetext.MaxName); refusal != nil {
		return refusal
	}
	if safetext.ContainsSecret(c.Store) {
		return withSecret("the store identity")
	}
	if refusal := checkOptions(c); refusal != nil {
		return refusal
	}
	return checkRefresher(c.Refresher)
}

func checkCatalogName(s string) *refuse.Refusal {
	good := s != "" && len(s) <= MaxName && s[0] != '-' && s[0] != '.'
	for i := range len(s) {
		good = good && (safetext.IsAlnum(s[i]) || strings.IndexByte("_.-", s[i]) >= 0)
	}
	if !good {
		return refuse.Invalid("the catalog's name must have 1 to %d of the characters A-Z a-z 0-9 _ . -"+
			" and begin with a letter, a digit or _", MaxName)
	}
	return nil
}

func checkOptions(c *Catalog) *refuse.Refusal {
	if len(c.Options) > MaxOptions {
		return refuse.Invalid("the catalog has %d storage options; at most %d are allowed", len(c.Options), MaxOptions)
	}
	seen := make(map[string]bool, len(c.Options))
	for i, o := range c.Options {
		if refusal := checkOption(o, c.Store); refusal != nil {
			return refusal
		}
		if i > 0 && c.Options[i-1].Key >= o.Key {
			return refuse.Invalid("storage options are given sorted by key, each once")
		}
		// Stores read these keys in any case, so two spellings of one are two values.
		if key := safetext.Lower(o.Key); seen[key] {
			return refuse.Invalid("storage option %+q is given in two spellings", safetext.Clipped(o.Key))
		}
		seen[safetext.Lower(o.Key)] = true
	}
	return nil
}

func checkOption(o Option, store string) *refuse.Refusal {
	if o.Key == "" {
		return refuse.Invalid("a storage option has no key")
	}
	if refusal := refuse.CheckLine("a storage option's key", o.Key, MaxOptionKey); refusal != nil {
		return refusal
	}
	what := fmt.Sprintf("storage option %+q", safetext.Clipped(o.Key))
	if (o.Value == "") == (o.Ref == "") {
		return refuse.Invalid("%s needs either a value or a reference", what)
	}
	if o.Ref != "" {
		if isEndpoint(o.Key) && store == "" {
			return refuse.With(refuse.CodeInvalid, what+" cannot be a reference: the catalog's store identity follows from it",
				"give the endpoint as a value, or name the store")
		}
		return checkRef(what, o.Ref)
	}
	if refusal := refuse.CheckLine("the value of "+what, o.Value, MaxOptionValue); refusal != nil {
		return refusal
	}
	secret := soundsSecret(o) && !storage.Harmless(o.Key, o.Value)
	if secret || safetext.ContainsSecret(o.Value) || isEndpoint(o.Key) && strings.Contains(o.Value, "@") {
		return withSecret(what)
	}
	return nil
}

// soundsSecret judges an option by its key. A switch such as skip_signature=true is no secret.
func soundsSecret(o Option) bool {
	return o.Value != "" && safetext.SecretKey(o.Key) && o.Value != "true" && o.Value != "false"
}

// levelStores is the feature level from which every master takes what CheckLevel refuses before.
const levelStores = 2

// CheckLevel refuses a catalog that the masters of a feature level do not take.
func CheckLevel(c *Catalog, level int32) *refuse.Refusal {
	if level >= levelStores {
		return nil
	}
	if at, _ := storage.Parse(c.Root); at.Host != "" {
		return refuse.AboveLevel("a root that names its Azure account", levelStores, level)
	}
	if i := slices.IndexFunc(c.Options, soundsSecret); i >= 0 {
		return withSecret(fmt.Sprintf("storage option %+q", safetext.Clipped(c.Options[i].Key)))
	}
	return nil
}

func withSecret(what string) *refuse.Refusal {
	return refuse.With(refuse.CodeInvalid, what+" looks like a secret, and secrets are not stored",
		"give a reference instead: file:PATH or env:NAME, which each master resolves when it needs it")
}

// checkRef accepts file:PATH with an absolute path, and env:NAME.
func checkRef(what, ref string) *refuse.Refusal {
	if refusal := refuse.CheckLine("the reference of "+what, ref, MaxOptionValue); refusal != nil {
		return refusal
	}
	if path, ok := strings.CutPrefix(ref, "file:"); ok && strings.HasPrefix(path, "/") && len(path) > 1 {
		return nil
	}
	if name, ok := strings.CutPrefix(ref, "env:"); ok && isEnvName(name) {
		return nil
	}
	return refuse.Invalid("the reference of %s must be file:PATH with an absolute path, or env:NAME", what)
}

func isEnvName(s string) bool {
	good := s != "" && (s[0] < '0' || s[0] > '9')
	for i := range len(s) {
		good = good && (safetext.IsAlnum(s[i]) || s[i] == '_')
	}
	return good
}
