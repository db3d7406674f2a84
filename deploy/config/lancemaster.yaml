# The configuration of one lancemaster node. Every key stands here with its default, commented out.
#
# A key a.b is also the environment variable LANCEMASTER_A_B and the flag --a-b of "lancemaster serve",
# which win over this file in that order. A key that is not known is an error. Check a change with
#   lancemaster config check --config FILE
# and look at what holds with "lancemaster config show". Keys marked "reload" change in a running node
# on SIGHUP; all others take effect at the next start. Secrets are given by reference, file:/absolute/path
# or env:NAME, and never here.
#
# What all masters must agree on is not here but in the settings: lancemaster settings list.

## name of this member in the cluster; it never changes once the node has data.
# node_id: master-1

## directory of the journal and the state; created with mode 0700.
# data_dir: lancemaster-data

## absolute path of a Unix socket on which `lancemaster cluster init` and `lancemaster cluster
## prepare-stop` reach this node; only its user may connect; empty: none.
# control_socket: ""

## true: you trust every machine that can reach this one, and every user of this one; masters and
## workers may then talk to them without TLS, and http.listen may be open without it. Whoever
## reaches raft.listen can write to the journal.
# trusted_network: false

# report:
## host:port on which backends report results.
#   listen: 127.0.0.1:9020

## host:port of the report service as backends reach it; default: the bound address.
#   advertise: ""

## Thrift protocol of the report service: binary, compact, binary-framed or compact-framed.
#   protocol: binary

## TLS of the report service: off, server, or mutual, for which backends need a certificate of role
## backend.
#   tls: off

# http:
## host:port of the API, which commands and programs call, and of /livez, /readyz and /metrics; or
## unix:/absolute/path, which only this node's user may connect to.
#   listen: 127.0.0.1:8030

## TLS of the API: off, or server; then callers may show a certificate that names their role, if
## tls.ca_file is set.
#   tls: off

## who is an admin without a token or a certificate, if only this machine can reach http.listen:
## owner, this node's user and root; none, every user; required, nobody. Where others can reach it,
## all callers need one.
#   auth: owner

## absolute path of a file with this node's own tokens, NAME ROLE SHA256HEX a line, for the first
## steps and for a cluster without a leader; empty: none.
#   tokens_file: ""

## host:port of this machine's own on which profiles are served under /debug/pprof/; empty: nowhere.
#   debug_listen: ""

# raft:
## host:port on which members replicate the journal.
#   listen: 127.0.0.1:9010

## host:port of this member as other members reach it; default: the bound address.
#   advertise: ""

## TLS between masters: off, or mutual, for which each needs a certificate of role master that names
## its node.
#   tls: off

## how long a follower waits for its leader before it stands for election; heartbeats queue behind
## disk writes, so it must exceed a slow write.
#   heartbeat_timeout: 1s

## how long a candidate waits for votes; at least raft.heartbeat_timeout.
#   election_timeout: 1s

## how long a leader that reaches no quorum stays the leader; at most raft.heartbeat_timeout.
#   leader_lease: 500ms

## how often the node checks whether a snapshot is due.
#   snapshot_interval: 2m

## journal entries after which a snapshot is taken.
#   snapshot_threshold: 8192

## journal entries kept behind a snapshot, so that a slow member need not be sent one.
#   trailing_logs: 10240

## a disk write that takes longer ends the process, so that a stuck leader is replaced.
#   disk_stall_limit: 8s

# cluster:
## positive 31-bit id of the cluster, told to backends; 0 chooses one at formation.
#   id: 0

## the founding members as id=host:port,id=host:port (or a mapping in the file), the same on each of
## them; it forms the cluster on empty disks, and later says where members are reached; empty: a
## cluster of one. (reload)
#   members: ""

## true: this node has an empty disk and waits to be added to the cluster named by cluster.id with
## `lancemaster cluster add`.
#   join: false

## true: members with empty disks do not form a cluster until `lancemaster cluster init` founds or
## restores one, so that the loss of all disks cannot pass for a first start.
#   await_init: false

# backend:
## the token shared with backends, by reference: file:/absolute/path or env:NAME; empty: none.
#   token: ""

## Thrift protocol towards backends: binary, compact, binary-framed or compact-framed.
#   protocol: binary

## TLS towards backends: off, server (they are verified), or mutual (this master shows its
## certificate too).
#   tls: off

# refresh:
## off, or mutual: refreshers reached over TLS that ask for a certificate are shown this node's;
## each catalog says whether TLS is used and which CAs are trusted.
#   tls: off

# tls:
## this node's certificate, PEM; read again when it changes.
#   cert_file: ""

## the certificate's private key, PEM, mode 0600.
#   key_file: ""

## the CAs that others' certificates are verified against, PEM.
#   ca_file: ""

# log:
## debug, info, warn or error. (reload)
#   level: info

## text or json.
#   format: text

## how long a stopping node may take to settle what is under way. (reload)
# shutdown_timeout: 10s
