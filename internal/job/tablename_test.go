package job_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// Any folder name makes a locator that is normalized, is the same from a bare path, and gives the name back.
func TestNamesSurviveLocators(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		part := rapid.StringMatching(`[a%#?$ü:\\ +4]{0,4}[a%#?41]`)
		root, name := "/"+part.Draw(t, "root"), part.Draw(t, "folder")+"/"+part.Draw(t, "name")
		locator, err := uri.Normalize(root + "/" + name)
		top, _ := uri.Normalize(root)
		again, _ := uri.Normalize(locator)
		path, _ := uri.LocalPath(locator)
		if err != nil || again != locator || uri.Below(top, name) != locator || path != root+"/"+name {
			t.Fatalf("the locator is %q, then %q, and its path %q: %v", locator, again, path, err)
		}
		if got := catalog.TableName([]*catalog.Catalog{{Name: "lake", Root: top}}, locator); got != "lake/"+name {
			t.Fatalf("its name is %q", got)
		}
	})
}

// A log of level 1 may hold such commands, which were refused then.
func TestEscapedRootsNeedLevel2(t *testing.T) {
	for _, root := range []string{"/data/C#proj", "s3://lake/%41", "/data/50%"} {
		put := job.PutCatalog{Header: job.Header{At: 1, Actor: "ann"}, Catalog: catalog.Catalog{Name: "lake", Root: root}}
		_, before := jobtest.FormedAt(1).Apply(put)
		if _, after := jobtest.FormedAt(2).Apply(put); before == nil || after != nil {
			t.Errorf("%s: %v at level 1, and %v at level 2", root, before, after)
		}
	}
}

func TestRulesGoByEitherName(t *testing.T) {
	catalogs := []*catalog.Catalog{{Name: "lake", Root: "s3://b"}}
	for _, c := range []struct {
		folder, alias, want string
		patterns            []string
	}{
		{"0123abcd_shop$orders", "shop/orders.lance", "lake/shop/*", []string{"lake/*", "lake/shop/*", "lake/**"}},
		{"0123abcd_shop$orders", "shop/orders.lance", "lake/**", []string{"lake/*", "lake/**"}},
		{"old.lance", "shop/new.lance", "lake/old", []string{"lake/shop/*", "lake/old"}},
		{"old.lance", "shop/new.lance", "lake/shop/new", []string{"lake/shop/new", "lake/*"}},
		{"a[1]", "", "lake/a[1]", []string{"lake/a[1]", "lake/*"}},
	} {
		var rules []*rule.Rule
		for _, pattern := range c.patterns {
			rules = append(rules, &rule.Rule{Tables: pattern})
		}
		alias := ""
		if c.alias != "" {
			alias = "s3://b/" + c.alias
		}
		if got := job.RuleOf(rules, catalogs, job.TargetAs(catalogs, "s3://b/"+c.folder, alias)); got == nil || got.Tables != c.want {
			t.Errorf("%+v: the rule is %+v", c, got)
		}
	}
}

// A rule that ends in ! never cleans up.
func TestNoNameTakesAProtectionAway(t *testing.T) {
	catalogs := []*catalog.Catalog{{Name: "l", Root: "s3://b"}}
	plain, registered := job.TargetIn(catalogs, "s3://b/eu/x.lance"), job.TargetAs(catalogs, "s3://b/eu/x.lance", "s3://b/shop/x.lance")
	for _, c := range []struct {
		rules           string
		table           job.Target
		others          []string
		uncertain, lost bool
	}{
		{"l/shop/** l/eu/**!", registered, nil, false, true},
		{"l/shop/** l/**!", registered, nil, false, false},
		{"l/shop/x l/eu/x!", registered, nil, false, false},
		{"l/shop/x! l/eu/x", registered, nil, false, false},
		{"l/** l/old!", plain, []string{"l/old"}, false, true},
		{"l/** l/other!", plain, []string{"l/old"}, false, false},
		{"l/** l/shop/x!", plain, nil, true, true},
		{"l/eu/* l/**!", plain, nil, true, false},
		{"l/** l/shop/x", plain, nil, true, false},
	} {
		var rules []*rule.Rule
		for word := range strings.FieldsSeq(c.rules) {
			rules = append(rules, &rule.Rule{Tables: strings.TrimSuffix(word, "!"), Never: slices.Repeat([]string{"CLEANUP"}, strings.Count(word, "!"))})
		}
		if got := job.Unprotected(rules, catalogs, c.table, c.others, c.uncertain); strings.Contains(got, "never cleanup") != c.lost {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
