package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/value"
)

// key is one configuration key: its dotted name in the file, from which the
// flag's and the variable's names follow.
type key struct {
	name  string
	value string // the default
	usage string
	set   func(*Config, string) error
}

// reloaded are the keys whose new value counts at a reload; all others count from the next start.
var reloaded = map[string]bool{
	"log.level": true, "cluster.members": true, "shutdown_timeout": true,
}

// removedKeys are refused, each with what to do instead. To ignore their variables could open an API that they had closed.
var removedKeys = map[string]string{
	"admin.listen":         "give the API's address as http.listen (LANCEMASTER_HTTP_LISTEN)",
	"admin.tls":            "set http.tls (LANCEMASTER_HTTP_TLS) to server, and for mutual also http.auth (LANCEMASTER_HTTP_AUTH) to required",
	"admin.auth":           "rename it to http.auth (LANCEMASTER_HTTP_AUTH)",
	"admin.tokens_file":    "rename it to http.tokens_file (LANCEMASTER_HTTP_TOKENS_FILE)",
	"raft.trusted_network": "rename it to trusted_network (LANCEMASTER_TRUSTED_NETWORK), which also allows an open API without TLS",
}

func keys() []key {
	return []key{
		{"node_id", "master-1", "this master's name in the cluster; it cannot change once the master has data", text(func(c *Config) *string { return &c.NodeID })},
		{"data_dir", "lancemaster-data", "directory of the journal and the state; created with mode 0700", path(func(c *Config) *string { return &c.DataDir })},
		{"control_socket", "", "absolute path of a Unix socket for `cluster init` and `cluster prepare-stop`; only the master's user may connect", path(func(c *Config) *string { return &c.ControlSocket })},
		{"trusted_network", "false", "allows all connections without TLS, and so trusts every local user and every machine that can connect. Whoever reaches raft.listen can then write to the journal", truth(func(c *Config) *bool { return &c.TrustedNetwork })},
		{"report.listen", "127.0.0.1:9020", "host:port on which backends report results", text(func(c *Config) *string { return &c.ReportListen })},
		{"report.advertise", "", "host:port of the report service as backends reach it; default: the bound address", text(func(c *Config) *string { return &c.ReportAdvertise })},
		{"report.protocol", "binary", "Thrift protocol of the report service: binary, compact, binary-framed or compact-framed", protocol(func(c *Config) *Protocol { return &c.ReportProtocol })},
		{"report.tls", "off", "TLS of the report service: off, server, or mutual, for which backends need a certificate of role backend", word(func(c *Config) *string { return &c.ReportTLS }, tlsModes...)},
		{"http.listen", "127.0.0.1:8030", "host:port of the API, /livez, /readyz and /metrics; or unix:/absolute/path, to which only the master's user may connect", text(func(c *Config) *string { return &c.HTTPListen })},
		{"http.tls", "off", "TLS of the API: off or server. With tls.ca_file, a caller's certificate can name its role", word(func(c *Config) *string { return &c.HTTPTLS }, "off", "server")},
		{"http.auth", "owner", "who is an admin without credentials: owner (the master's user and root), none (every local user) or required (nobody). If other machines can reach http.listen, every caller needs credentials", word(func(c *Config) *string { return &c.HTTPAuth }, AuthOwner, AuthNone, AuthRequired)},
		{"http.tokens_file", "", "absolute path of a file of tokens that work even without a leader; each line is NAME ROLE SHA256HEX", path(func(c *Config) *string { return &c.TokensFile })},
		{"http.debug_listen", "", "loopback host:port that serves profiles under /debug/pprof/", text(func(c *Config) *string { return &c.DebugListen })},
		{"raft.listen", "127.0.0.1:9010", "host:port on which members replicate the journal", text(func(c *Config) *string { return &c.RaftListen })},
		{"raft.advertise", "", "host:port of this member as other members reach it; default: the bound address", text(func(c *Config) *string { return &c.RaftAdvertise })},
		{"raft.tls", "off", "TLS between masters: off or mutual. Each master then needs a certificate with the role master and its node_id", word(func(c *Config) *string { return &c.RaftTLS }, "off", "mutual")},
		{"raft.heartbeat_timeout", "1s", "how long a follower waits for the leader before it starts an election; must exceed the time of a slow disk write", duration(func(c *Config) *time.Duration { return &c.HeartbeatTimeout })},
		{"raft.election_timeout", "1s", "how long a candidate waits for votes; at least raft.heartbeat_timeout", duration(func(c *Config) *time.Duration { return &c.ElectionTimeout })},
		{"raft.leader_lease", "500ms", "how long a leader that reaches no quorum stays the leader; at most raft.heartbeat_timeout", duration(func(c *Config) *time.Duration { return &c.LeaderLease })},
		{"raft.snapshot_interval", "2m", "how often the master checks whether a snapshot is due", duration(func(c *Config) *time.Duration { return &c.SnapshotInterval })},
		{"raft.snapshot_threshold", "8192", "journal entries after which a snapshot is taken", count(func(c *Config) *uint64 { return &c.SnapshotThreshold })},
		{"raft.trailing_logs", "10240", "journal entries kept after a snapshot, so that a slow member can catch up from the log", count(func(c *Config) *uint64 { return &c.TrailingLogs })},
		{"raft.disk_stall_limit", "8s", "the master exits if a disk write takes longer than this, so that a stuck leader is replaced", duration(func(c *Config) *time.Duration { return &c.DiskStallLimit })},
		{"cluster.id", "0", "positive 31-bit id of the cluster; with 0, a new cluster chooses its id", clusterID},
		{"cluster.members", "", "the founding members and their addresses, as id=host:port,id=host:port; the same on every master; empty for a single master", members},
		{"cluster.join", "false", "with an empty disk, wait for `cluster add` to add this master to the cluster of cluster.id", truth(func(c *Config) *bool { return &c.Join })},
		{"cluster.await_init", "false", "with empty disks, wait for `cluster init`, so that the loss of all disks is not mistaken for a first start", truth(func(c *Config) *bool { return &c.AwaitInit })},
		{"backend.token", "", "the token shared with backends, as file:/absolute/path or env:NAME", text(func(c *Config) *string { return &c.BackendTokenRef })},
		{"backend.protocol", "binary", "Thrift protocol towards backends: binary, compact, binary-framed or compact-framed", protocol(func(c *Config) *Protocol { return &c.BackendProtocol })},
		{"backend.tls", "off", "TLS towards backends: off, server (verify their certificates), or mutual (also present this master's)", word(func(c *Config) *string { return &c.BackendTLS }, tlsModes...)},
		{"refresh.tls", "off", "off, or mutual to present this master's certificate to refreshers; each catalog sets whether its refresher uses TLS", word(func(c *Config) *string { return &c.RefreshTLS }, "off", "mutual")},
		{"tls.cert_file", "", "this master's certificate, PEM; reloaded when it changes", path(func(c *Config) *string { return &c.TLSCertFile })},
		{"tls.key_file", "", "the certificate's private key, PEM, mode 0600", path(func(c *Config) *string { return &c.TLSKeyFile })},
		{"tls.ca_file", "", "the trusted CAs, PEM", path(func(c *Config) *string { return &c.TLSCAFile })},
		{"log.level", "info", "debug, info, warn or error", level},
		{"log.format", "text", "text or json", logFormat},
		{"shutdown_timeout", "10s", "how long a stopping master may take to finish its current work", duration(func(c *Config) *time.Duration { return &c.ShutdownTimeout })},
	}
}

// Flag describes one key as a command-line flag.
type Flag struct {
	Key     string // the dotted name, as in overrides
	Name    string // the flag's name, without dashes in front
	Env     string // the environment variable
	Usage   string
	Default string
	// Reload says that a reload changes the value of a running node.
	Reload bool
}

// Flags lists every key as a flag, in the order of the documentation.
func Flags() []Flag {
	var out []Flag
	for _, k := range keys() {
		out = append(out, Flag{Key: k.name, Name: flagName(k.name), Env: envName(k.name), Usage: k.usage, Default: k.value, Reload: reloaded[k.name]})
	}
	return out
}

func flagName(name string) string {
	return strings.NewReplacer(".", "-", "_", "-").Replace(name)
}

func envName(name string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(name, ".", "_"))
}

func text(field func(*Config) *string) func(*Config, string) error {
	return func(c *Config, v string) error { *field(c) = v; return nil }
}

// path takes the name of a file or a directory. Its fault does not repeat what was given, which may be what
// belongs in the file.
func path(field func(*Config) *string) func(*Config, string) error {
	return func(c *Config, v string) error {
		if strings.ContainsAny(v, "\n\r\x00") {
			return errors.New("is more than one line, and no path; name the file that holds it")
		}
		*field(c) = v
		return nil
	}
}

func duration(field func(*Config) *time.Duration) func(*Config, string) error {
	return func(c *Config, v string) error {
		d, err := value.Duration(v)
		if err != nil {
			return err
		}
		if d <= 0 {
			return fmt.Errorf("%q is not a positive duration such as 10s or 1m", v)
		}
		*field(c) = d
		return nil
	}
}

func count(field func(*Config) *uint64) func(*Config, string) error {
	return func(c *Config, v string) error {
		n, err := value.Decimal(v)
		if err != nil {
			return err
		}
		if n <= 0 {
			return fmt.Errorf("%q is not a positive whole number", v)
		}
		*field(c) = uint64(n)
		return nil
	}
}

// tlsModes are what a service may do with TLS where clients may go without a certificate.
var tlsModes = []string{"off", "server", "mutual"}

func word(field func(*Config) *string, words ...string) func(*Config, string) error {
	return func(c *Config, v string) error {
		v, ok := value.Word(v, words...)
		if !ok {
			return fmt.Errorf("%q is not one of %s", v, strings.Join(words, ", "))
		}
		*field(c) = v
		return nil
	}
}

func truth(field func(*Config) *bool) func(*Config, string) error {
	return func(c *Config, v string) (err error) {
		*field(c), err = value.Bool(v)
		return err
	}
}

// members reads a member list. Its order does not matter: it is kept sorted by id.
func members(c *Config, v string) error {
	c.Members = nil
	if strings.TrimSpace(v) == "" {
		return nil
	}
	for item := range strings.SplitSeq(v, ",") {
		id, address, ok := strings.Cut(strings.TrimSpace(item), "=")
		if !ok || id == "" || address == "" {
			return fmt.Errorf("%q is not id=host:port", item)
		}
		c.Members = append(c.Members, Member{ID: id, Address: address})
	}
	slices.SortFunc(c.Members, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return nil
}

func clusterID(c *Config, v string) error {
	n, err := value.Decimal(v)
	if err != nil {
		return err
	}
	if n < 0 || n > math.MaxInt32 {
		return fmt.Errorf("%q is not a whole number from 0 to %d", v, math.MaxInt32)
	}
	c.ClusterID = int32(n)
	return nil
}

func protocol(field func(*Config) *Protocol) func(*Config, string) error {
	return func(c *Config, v string) error {
		switch name, _ := value.Word(v, "binary", "compact", "binary-framed", "compact-framed"); name {
		case "binary":
			*field(c) = Protocol{}
		case "compact":
			*field(c) = Protocol{Compact: true}
		case "binary-framed":
			*field(c) = Protocol{Framed: true}
		case "compact-framed":
			*field(c) = Protocol{Compact: true, Framed: true}
		default:
			return fmt.Errorf("%q is not binary, compact, binary-framed or compact-framed", v)
		}
		return nil
	}
}

func level(c *Config, v string) error {
	if name, ok := value.Word(v, "debug", "info", "warn", "warning", "error"); ok {
		return c.LogLevel.UnmarshalText([]byte(strings.TrimSuffix(name, "ing")))
	}
	return fmt.Errorf("%q is not debug, info, warn or error", v)
}

// logFormat leaves a word that it does not know to Validate.
func logFormat(c *Config, v string) error {
	c.LogFormat, _ = value.Word(v, logFormats...)
	return nil
}
