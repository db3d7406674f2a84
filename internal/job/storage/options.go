package storage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Options are storage options under their canonical names. Keys that are no options stay as they were given.
type Options map[string]string

// On reports whether a switch is on.
func (o Options) On(name string) bool {
	on, _ := parseBoolean(o[name])
	return on || name == S3RequestPayer && strings.EqualFold(o[name], "requester")
}

// Endpoint returns the endpoint that counts, or nothing.
func (o Options) Endpoint() string {
	return cmp.Or(o[S3OwnEndpoint], o[S3Endpoint], o[GoogleEndpoint], o[AzureEndpoint])
}

func parseBoolean(s string) (on, ok bool) {
	s = strings.ToLower(s)
	on = slices.Contains([]string{"1", "true", "on", "yes", "y"}, s)
	return on, on || slices.Contains([]string{"0", "false", "off", "no", "n"}, s)
}

// Canonical renames options. Of two spellings of one option it takes the same as Lance: the canonical one, else the first.
func (l Location) Canonical(given map[string]string) Options {
	out, rank := make(Options, len(given)), map[string]int{}
	for _, key := range slices.Sorted(maps.Keys(given)) {
		name, r := cmp.Or(l.Provider.Name(key), key), 1
		switch {
		case key == name:
			r = 3
		case strings.EqualFold(key, name):
			r = 2
		}
		if given[key] != "" && r > rank[name] {
			out[name], rank[name] = given[key], r
		}
	}
	if l.Host != "" {
		out[AzureAccount] = l.Account()
	}
	return out
}

// Check refuses a switch that is neither on nor off, as Lance does.
func (l Location) Check(o Options) error {
	for _, known := range l.Provider.options {
		if value := o[known.name]; value != "" && known.is(boolean) && !o.On(known.name) {
			if _, ok := parseBoolean(value); !ok {
				return fmt.Errorf("the storage option %s must be true or false", known.name)
			}
		}
	}
	return nil
}

// sets reports whether an option is set. A switch that is off is not.
func (o Options) sets(known *option) bool {
	return o[known.name] != "" && (!known.is(boolean) || o.On(known.name))
}

// has reports whether an option with a trait is set.
func (l Location) has(o Options, t trait) bool {
	return slices.ContainsFunc(l.Provider.options, func(known *option) bool { return known.is(t) && o.sets(known) })
}

// environment returns the options that Lance takes from variables, given as NAME=value.
func (l Location) environment(environ []string) Options {
	out, strength := Options{}, map[string]int{}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		if o := l.Provider.variable(name); o != nil && value != "" {
			if s := slices.Index(o.overriders, name) + 2; s > strength[o.name] {
				out[o.name], strength[o.name] = value, s
			}
		}
	}
	return out
}

// excludes reports whether the given options rule out that an option is taken from a machine's environment. Lance itself
// mixes the two freely, and so combines one account's key with another's token.
func (l Location) excludes(given, env Options, o *option) bool {
	switch {
	case given[o.name] != "":
		return true
	case o.is(signIn) && l.has(given, signIn), o.is(endpoint) && (l.has(given, endpoint) || given[usualEndpoint] != ""):
		return true
	case given[Vended] != "" && slices.Contains(customerKeys, o.name): // only the catalog may have named the endpoint
		return true
	case o.name == S3Token: // it belongs to one key
		return given[S3Secret] != "" && given[S3KeyID] != "" && given[S3KeyID] != env[S3KeyID]
	case o.name == GoogleEndpoint:
		return strings.Contains(given[GoogleKey], `"gcs_base_url"`)
	case l.Provider == Azure:
		return l.ofAnotherAccount(given, env, o)
	}
	return false
}

// ofAnotherAccount reports whether a variable is meant for another Azure account than the given one.
func (l Location) ofAnotherAccount(given, env Options, o *option) bool {
	account := given[AzureAccount]
	other := account != "" && env[AzureAccount] != "" && env[AzureAccount] != account
	// A token is sent as it is, so a given endpoint gets it only if the machine names that endpoint or its account.
	stranger := given[AzureEndpoint] != "" && Server(given[AzureEndpoint]) != Server(env[AzureEndpoint]) && (other || env[AzureAccount] == "")
	switch o.name {
	case AzureKey, AzureEndpoint, AzureEmulator:
		return other
	case AzureSAS:
		return other || stranger
	case AzureToken:
		return stranger
	case AzureCredential:
		return l.has(given, signIn)
	}
	return false
}

// Resolve returns the given options, completed by the variables that do not conflict with them.
func (l Location) Resolve(given map[string]string, environ []string) Options {
	own, env := l.Canonical(given), l.environment(environ)
	out := maps.Clone(own)
	for _, o := range l.Provider.options {
		if env[o.name] != "" && !l.excludes(own, env, o) {
			out[o.name] = env[o.name]
		}
	}
	return out
}

// Hidden returns the variables that Lance must not see if it is to arrive at the result of [Location.Resolve]. They are
// in upper case, and stand for any case. They need not be set in this environment.
func (l Location) Hidden(given map[string]string, environ []string) (names []string) {
	own, env := l.Canonical(given), l.environment(environ)
	for _, o := range l.Provider.options {
		if l.excludes(own, env, o) {
			for _, name := range o.spellings() {
				names = append(names, strings.ToUpper(name))
			}
			names = append(names, o.overriders...)
		}
	}
	for _, pair := range environ { // Lance would take an empty one for a value
		if name, value, _ := strings.Cut(pair, "="); value == "" && l.Provider.variable(name) != nil && env[l.Provider.variable(name).name] == "" {
			names = append(names, strings.ToUpper(name))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Set gives an option a value, under each key by which the given options have it, and else under its name.
func (l Location) Set(given map[string]string, name, value string) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(given)), func(key string) bool { return l.Provider.Name(key) != name })
	if len(keys) == 0 {
		keys = []string{name}
	}
	for _, key := range keys {
		given[key] = value
	}
}

// spelled returns a switch as true or false, which every Lance takes, and any other value as it is.
func (o Options) spelled(known *option) string {
	if _, ok := parseBoolean(o[known.name]); known.is(boolean) && (ok || o.On(known.name)) {
		return strconv.FormatBool(o.On(known.name))
	}
	return o[known.name]
}
