package catalog

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// created returns the catalogs that lines like "NAME ROOT KEY=VALUE" make. The root - is none, and a name again is an update.
func created(lines ...string) (all []*Catalog) {
	for _, line := range lines {
		words := strings.Fields(line)
		c := &Catalog{Name: words[0], Root: strings.TrimPrefix(words[1], "-")}
		for _, pair := range words[2:] {
			key, value, _ := strings.Cut(pair, "=")
			c.Options = append(c.Options, Option{Key: key, Value: value})
		}
		same := func(old *Catalog) bool { return old.Name == c.Name }
		if i := slices.IndexFunc(all, same); i >= 0 {
			c.Store = all[i].Store
		}
		c.NormalizeStore(all)
		all = append(slices.DeleteFunc(all, same), c)
	}
	return all
}

func TestSpellingsOfOneTable(t *testing.T) {
	all := created("s3 s3a://lake/db", "one az://lake/db account_name=one", "two az://lake/db AZURE_STORAGE_ACCOUNT_NAME=two",
		"inner abfs://lake@one.blob.core.windows.net/db/inner", "only abfss://sea@one.dfs.core.windows.net")
	all = append(all, &Catalog{Name: "released", Root: "s3a://old"})
	for want, spellings := range map[string]string{
		"s3 s3://lake/db/t":                               "s3a://lake/db/t S3://lake/db/t/",
		"released s3a://old/t":                            "s3://old/t s3a://old/t",
		"one az://lake/db/t":                              "az://lake/db/t abfss://lake/db/t abfss://lake@one.dfs.core.windows.net/db/t az://lake@ONE.blob.core.windows.net/db/t",
		"two abfss://lake@two.dfs.core.windows.net/db/t":  "abfss://lake@two.dfs.core.windows.net/db/t abfs://lake@two.blob.core.windows.net/db/t",
		"inner az://lake/db/inner/t":                      "az://lake/db/inner/t abfss://lake@one.dfs.core.windows.net/db/inner/t",
		"only abfss://sea@one.dfs.core.windows.net/t":     "az://sea/t az://sea@one.dfs.core.windows.net/t",
		" abfss://lake@three.dfs.core.windows.net/db/t":   "az://lake@three.blob.core.windows.net/db/t",
		" abfss://w@onelake.dfs.fabric.microsoft.com/l/t": "abfss://w@onelake.blob.fabric.microsoft.com/l/t",
	} {
		for spelling := range strings.FieldsSeq(spellings) {
			locator, err := uri.Normalize(spelling)
			spelled := Respell(all, locator)
			if got := cmp.Or(Above(all, spelled), &Unnamed).Name + " " + spelled; err != nil || got != want {
				t.Errorf("%s is %s, want %s: %v", spelling, got, want, err)
			}
		}
	}
	for _, secret := range []string{"abfss://user:password@a.dfs.core.windows.net/t", "abfss://token@example.com/t"} {
		if _, err := uri.Normalize(secret); err == nil {
			t.Errorf("%s was accepted", secret)
		}
	}
}

func TestSpellingsOfOneEndpoint(t *testing.T) {
	for _, c := range []struct {
		lines []string
		same  bool
	}{
		{[]string{"a - endpoint=https://minio", "b - AWS_ENDPOINT_URL=https://MINIO.:443/"}, true},
		{[]string{"a - endpoint=http://localhost:9000", "b - aws_endpoint_url_s3=http://127.0.0.1:9000"}, true},
		{[]string{"a - aws_endpoint_url_s3=https://minio", "b - endpoint=https://minio"}, true},
		{[]string{"a -", "b - endpoint=https://s3.eu-west-1.amazonaws.com"}, true},
		{[]string{"a - endpoint=https://minio", "b - endpoint=https://minio:9000"}, false},
		{[]string{"a - endpoint=https://minio", "b - endpoint=https://minio:443", "b - endpoint=https://other"}, false},
		{[]string{"a -", "b - endpoint=https://s3.amazonaws.com", "b - endpoint=https://other"}, false},
	} {
		all := created(c.lines...)
		if a, b := StoreFor(all[0], "s3://lake/t"), StoreFor(all[1], "s3://lake/t"); (a == b) != c.same {
			t.Errorf("%q: the stores are %s and %s", c.lines, a, b)
		}
	}
}

func TestUnknownOptions(t *testing.T) {
	for line, want := range map[string][]UnknownOption{
		"c s3://b REGION=x headers.x-a=1 base_1.region=x lance_aimd_max_rate=1 ddbTableName=t": nil,
		"c s3://b regoin=x zzz=1":            {{"regoin", "region"}, {"zzz", ""}},
		"c gs://b google_servce_account=x":   {{"google_servce_account", "google_service_account"}},
		"c - account_name=a region=r":        nil,
		"c oss://b oss_endpoint=x":           nil,
		"c s3://b use_opendal=1 root=/a/b/c": nil,
	} {
		if got := created(line)[0].UnknownOptions(); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}

// What only sounds like a secret is taken, but not while a master of a release would refuse it.
func TestHarmlessOptions(t *testing.T) {
	for _, line := range []string{
		"c s3://b skip_signature=1", "c gs://b google_application_credentials=/etc/key.json", "c abfss://c@a.dfs.core.windows.net",
	} {
		if c := created(line)[0]; checkOptions(c) != nil || CheckLevel(c, 2) != nil || CheckLevel(c, 1) == nil {
			t.Errorf("%s: %v; at level 1: %v", line, checkOptions(c), CheckLevel(c, 1))
		}
	}
	for _, line := range []string{"c s3://b skip_signature=hunter2", `c gs://b google_application_credentials={"a":"b"}`, "c s3://b token=1"} {
		if checkOptions(created(line)[0]) == nil {
			t.Errorf("%s was accepted", line)
		}
	}
}

func TestANewCatalogSharesTheStoreOfAReleasedOne(t *testing.T) {
	options := []Option{{Key: "endpoint", Value: "https://s3.eu-west-1.amazonaws.com"}}
	released, added := &Catalog{Name: "old", Root: "s3://a", Options: options}, &Catalog{Name: "new", Root: "s3://b", Options: options}
	if added.NormalizeStore([]*Catalog{released}); StoreFor(added, added.Root) != StoreFor(released, released.Root) {
		t.Errorf("the stores are %s and %s", StoreFor(added, added.Root), StoreFor(released, released.Root))
	}
}
