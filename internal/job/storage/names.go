package storage

import (
	"slices"
	"strings"
)

// The options that lancemaster acts on, by Lance's canonical names.
const (
	AllowHTTP         = "allow_http"
	AllowInvalidCerts = "allow_invalid_certificates"
	ProxyURL          = "proxy_url"
	ProxyCA           = "proxy_ca_certificate"
	ProxyExcludes     = "proxy_excludes"
	OpenDAL           = "use_opendal"
	HeaderPrefix      = "headers."

	S3KeyID         = "aws_access_key_id"
	S3Secret        = "aws_secret_access_key"
	S3Token         = "aws_session_token"
	S3Anonymous     = "aws_skip_signature"
	S3Provider      = "aws_provider_scheme"
	S3Region        = "aws_region"
	S3DefaultRegion = "aws_default_region"
	S3Endpoint      = "aws_endpoint"
	S3OwnEndpoint   = "aws_endpoint_url_s3" // wins over S3Endpoint
	S3VirtualHosted = "aws_virtual_hosted_style_request"
	S3RequestPayer  = "aws_request_payer"
	S3Encryption    = "aws_server_side_encryption"
	S3CustomerKey   = "aws_sse_customer_key_base64"
	S3KMSKey        = "aws_sse_kms_key_id"
	S3BucketKey     = "aws_sse_bucket_key_enabled"

	GoogleKey         = "google_service_account_key"
	GoogleKeyFile     = "google_service_account"
	GoogleDefaultFile = "google_application_credentials"
	GoogleToken       = "google_storage_token" // wins over GoogleBearer
	GoogleBearer      = "google_bearer_token"
	GoogleAnonymous   = "google_skip_signature"
	GoogleEndpoint    = "google_base_url"

	AzureAccount     = "azure_storage_account_name"
	AzureKey         = "azure_storage_account_key"
	AzureSAS         = "azure_storage_sas_key"
	AzureToken       = "azure_storage_token"
	AzureClient      = "azure_storage_client_id"
	AzureSecret      = "azure_storage_client_secret"
	AzureTenant      = "azure_storage_tenant_id"
	AzureAuthority   = "azure_storage_authority_host"
	AzureTokenFile   = "azure_federated_token_file"
	AzureObject      = "azure_object_id"
	AzureResource    = "azure_msi_resource_id"
	AzureCLI         = "azure_use_azure_cli"
	AzureCredential  = "azure_credential_type"
	AzureAnonymous   = "azure_skip_signature"
	AzureEndpoint    = "azure_storage_endpoint"
	AzureEmulator    = "azure_storage_use_emulator"
	AzureFabric      = "azure_use_fabric_endpoint"
	AzureCustomerKey = "azure_storage_encryption_key"
)

// trait says what an option is about.
type trait uint8

const (
	boolean    trait = 1 << iota
	endpoint         // says where the store is; one of them counts
	addressing       // says how requests are addressed: no secret, and the same on every machine
	signIn           // selects a way to sign in; one of them counts
	harmless         // sounds like a secret, and is none
	notInEnv         // Lance takes it from no variable of its name
	reaching         // names a file with a secret, or a service that gets or issues the machine's credentials
)

// option is one of Lance's storage options.
type option struct {
	name    string
	aliases string // separated by spaces
	// givenAliases count as options, but Lance takes them from no variable.
	givenAliases string
	traits       trait
	// overriders are variables that Lance prefers even to the given option, the strongest last.
	overriders []string
}

func (o *option) is(t trait) bool { return o.traits&t != 0 }

func (o *option) spellings() []string { return append(strings.Fields(o.aliases), o.name) }

// Provider is a kind of object store.
type Provider struct {
	prefixes []string // of its options' names, the longest first
	options  []*option
	byName   map[string]*option // by each spelling
}

// The kinds of stores that masters read.
var (
	S3 = newProvider([]string{"aws_"}, []option{
		{name: S3KeyID, aliases: "access_key_id"},
		{name: S3Secret, aliases: "secret_access_key", traits: signIn},
		{name: S3Token, aliases: "aws_token session_token token", givenAliases: "aws_security_token"},
		{name: S3Anonymous, aliases: "skip_signature", traits: signIn | boolean},
		{name: S3Provider, traits: notInEnv},
		{name: S3Region, aliases: "region"},
		{name: S3DefaultRegion, aliases: "default_region"},
		{name: S3Endpoint, aliases: "aws_endpoint_url endpoint_url endpoint", traits: endpoint | addressing},
		{name: S3OwnEndpoint, traits: endpoint | addressing},
		{name: S3VirtualHosted, aliases: "virtual_hosted_style_request", traits: addressing | boolean},
		{name: S3RequestPayer, aliases: "request_payer", traits: addressing | boolean},
		{name: S3Encryption, aliases: "server_side_encryption"},
		{name: S3CustomerKey, aliases: "sse_customer_key_base64"},
		{name: "aws_bucket", aliases: "aws_bucket_name bucket_name bucket"},
		{name: "s3_express", aliases: "aws_s3_express", traits: boolean},
		{name: "dynamodb_endpoint", overriders: []string{"DYNAMODB_ENDPOINT"}},
	},
		prefixed("aws_", boolean, "imdsv1_fallback unsigned_payload disable_tagging disable_bulk_delete sse_bucket_key_enabled"),
		prefixed("aws_", 0, "checksum_algorithm role_arn copy_if_not_exists conditional_put sse_kms_key_id"),
		prefixed("aws_", reaching, "metadata_endpoint endpoint_url_sts"),
		prefixed("aws_", harmless|reaching, "container_credentials_relative_uri container_credentials_full_uri container_authorization_token_file"+
			" web_identity_token_file"),
		prefixed("aws_", harmless, "role_session_name"))

	Google = newProvider([]string{"google_"}, []option{
		{name: GoogleKey, aliases: "service_account_key", traits: signIn},
		{name: GoogleKeyFile, aliases: "service_account google_service_account_path service_account_path", traits: signIn | reaching},
		{name: GoogleDefaultFile, aliases: "application_credentials", traits: signIn | harmless | reaching},
		{name: GoogleToken, traits: signIn},
		{name: GoogleBearer, aliases: "bearer_token", traits: signIn},
		{name: GoogleAnonymous, aliases: "skip_signature", traits: signIn | boolean},
		{name: GoogleEndpoint, aliases: "base_url", traits: endpoint | addressing},
		{name: "google_bucket", aliases: "google_bucket_name bucket_name bucket"},
	})

	Azure = newProvider([]string{"azure_storage_", "azure_"}, []option{
		{name: AzureAccount, aliases: "account_name", traits: addressing},
		{name: AzureKey, aliases: "azure_storage_access_key azure_storage_master_key master_key account_key access_key", traits: signIn},
		{name: AzureSAS, aliases: "azure_storage_sas_token sas_key sas_token", traits: signIn},
		{name: AzureToken, aliases: "bearer_token token", traits: signIn},
		{name: AzureClient, aliases: "azure_client_id client_id"},
		{name: AzureSecret, aliases: "azure_client_secret client_secret", traits: signIn},
		{name: AzureTenant, aliases: "azure_storage_authority_id azure_tenant_id azure_authority_id tenant_id authority_id"},
		{name: AzureAuthority, aliases: "azure_authority_host authority_host", traits: reaching},
		{name: AzureTokenFile, aliases: "federated_token_file", traits: signIn | harmless | reaching},
		{name: AzureCLI, aliases: "use_azure_cli", traits: signIn | boolean},
		{name: AzureCredential, aliases: "credential_type", traits: harmless},
		{name: AzureAnonymous, aliases: "skip_signature", traits: signIn | boolean},
		{name: AzureEndpoint, aliases: "azure_endpoint endpoint", traits: endpoint | addressing},
		{name: AzureEmulator, aliases: "use_emulator", traits: endpoint | boolean},
		{name: AzureFabric, aliases: "use_fabric_endpoint", traits: addressing | boolean},
		{name: AzureCustomerKey, aliases: "encryption_key"},
		{name: "azure_msi_endpoint", aliases: "azure_identity_endpoint identity_endpoint msi_endpoint", traits: reaching},
	},
		prefixed("azure_", boolean, "disable_tagging"),
		prefixed("azure_", signIn, "fabric_session_token"),
		prefixed("azure_", harmless|reaching, "fabric_token_service_url"),
		prefixed("azure_", 0, "object_id msi_resource_id container_name fabric_workload_host fabric_cluster_identifier"))
)

// common returns the options that all stores have. Those of the HTTP client may have the store's prefix.
func common(prefix string) []option {
	client := func(t trait, names string) (out []option) {
		for name := range strings.FieldsSeq(names) {
			out = append(out, option{name: name, aliases: prefix + name, traits: t})
		}
		return out
	}
	own := []option{
		{
			name: AllowHTTP, aliases: prefix + AllowHTTP, traits: addressing | boolean,
			overriders: []string{"AZURE_STORAGE_ALLOW_HTTP", "AZURE_STORAGE_USE_HTTP", "AWS_ALLOW_HTTP"},
		},
		{name: "client_max_retries", traits: notInEnv, overriders: []string{"OBJECT_STORE_CLIENT_MAX_RETRIES"}},
		{name: "client_retry_timeout", traits: notInEnv, overriders: []string{"OBJECT_STORE_CLIENT_RETRY_TIMEOUT"}},
	}
	for name := range strings.FieldsSeq(OpenDAL + " block_size download_retry_count expires_at_millis refresh_offset_millis") {
		own = append(own, option{name: name, traits: notInEnv})
	}
	return slices.Concat(own,
		client(boolean, AllowInvalidCerts+" disable_system_certificates http1_only http2_only http2_keep_alive_while_idle randomize_addresses"),
		client(reaching, ProxyURL),
		client(0, ProxyCA+" "+ProxyExcludes+" timeout connect_timeout read_timeout default_content_type user_agent"+
			" http2_keep_alive_interval http2_keep_alive_timeout http2_max_frame_size pool_idle_timeout pool_max_idle_per_host"))
}

// prefixed returns options whose only alias is their name without the prefix.
func prefixed(prefix string, t trait, names string) (out []option) {
	for name := range strings.FieldsSeq(names) {
		out = append(out, option{name: prefix + name, aliases: name, traits: t})
	}
	return out
}

func newProvider(prefixes []string, lists ...[]option) *Provider {
	p := &Provider{prefixes: prefixes, byName: map[string]*option{}}
	for _, o := range append(slices.Concat(lists...), common(prefixes[len(prefixes)-1])...) {
		p.options = append(p.options, &o)
		for _, name := range append(o.spellings(), strings.Fields(o.givenAliases)...) {
			p.byName[name] = &o
		}
	}
	return p
}

// option finds an option by its key, in any case and with any of the provider's prefixes. It is nil for other keys.
func (p *Provider) option(key string) *option {
	key = strings.ToLower(key)
	found := p.byName[key]
	for _, prefix := range p.prefixes {
		if found == nil {
			found = p.byName[strings.TrimPrefix(key, prefix)]
		}
	}
	return found
}

// variable finds the option that Lance takes from a variable, or nil. Any spelling of an option is one, even TOKEN.
func (p *Provider) variable(name string) *option {
	if o := p.byName[strings.ToLower(name)]; o != nil && !o.is(notInEnv) && slices.Contains(o.spellings(), strings.ToLower(name)) {
		return o
	}
	for _, o := range p.options {
		if slices.Contains(o.overriders, name) {
			return o
		}
	}
	return nil
}

// Name returns the canonical name of an option, or nothing if the store has no such option.
func (p *Provider) Name(key string) string {
	if o := p.option(key); o != nil {
		return o.name
	}
	return ""
}

// Knows reports whether Lance acts on a key.
func (p *Provider) Knows(key string) bool {
	key = unscoped(key)
	return p.option(key) != nil || strings.HasPrefix(key, HeaderPrefix) || strings.HasPrefix(key, "lance_aimd_")
}

// unscoped returns the key of an option that is for one base path of a table, and any other as it is.
func unscoped(key string) string {
	if base, rest, scoped := strings.Cut(key, "."); scoped && strings.TrimRight(base, "0123456789") == "base_" {
		return rest
	}
	return key
}

// Spellings returns all names of all options, sorted.
func (p *Provider) Spellings() (all []string) {
	for _, o := range p.options {
		all = append(all, o.spellings()...)
	}
	slices.Sort(all)
	return all
}

// Providers returns all kinds of stores.
func Providers() []*Provider { return []*Provider{S3, Google, Azure} }

// Harmless reports whether an option holds no secret, whatever its name suggests: it is a switch, a file's path or the like.
func Harmless(key, value string) bool {
	_, isBoolean := parseBoolean(value)
	return slices.ContainsFunc(Providers(), func(p *Provider) bool {
		o := p.option(key)
		return o != nil && (o.is(harmless) && !strings.HasPrefix(value, "{") || o.is(boolean) && isBoolean)
	})
}

// ReachesSecret reports whether an option's value makes a master or a worker read a secret of its machine, or send one
// elsewhere. OpenDAL has names of its own for files.
func ReachesSecret(key string) bool {
	key = unscoped(strings.ToLower(key))
	return strings.HasSuffix(key, "_file") || strings.HasSuffix(key, "_path") || slices.ContainsFunc(Providers(), func(p *Provider) bool {
		o := p.option(key)
		return o != nil && o.is(reaching)
	})
}
