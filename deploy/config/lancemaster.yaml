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

## this master's name in the cluster; it cannot change once the master has data.
# node_id: master-1

## directory of the journal and the state; created with mode 0700.
# data_dir: lancemaster-data

## absolute path of a Unix socket for `cluster init` and `cluster prepare-stop`; only the master's
## user may connect.
# control_socket: ""

## allows all connections without TLS, and so trusts every local user and every machine that can
## connect. Whoever reaches raft.listen can then write to the journal.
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
## host:port of the API, /livez, /readyz and /metrics; or unix:/absolute/path, to which only the
## master's user may connect.
#   listen: 127.0.0.1:8030

## TLS of the API: off or server. With tls.ca_file, a caller's certificate can name its role.
#   tls: off

## who is an admin without credentials: owner (the master's user and root), none (every local user)
## or required (nobody). If other machines can reach http.listen, every caller needs credentials.
#   auth: owner

## absolute path of a file of tokens that work even without a leader; each line is NAME ROLE
## SHA256HEX.
#   tokens_file: ""

## loopback host:port that serves profiles under /debug/pprof/.
#   debug_listen: ""

# raft:
## host:port on which members replicate the journal.
#   listen: 127.0.0.1:9010

## host:port of this member as other members reach it; default: the bound address.
#   advertise: ""

## TLS between masters: off or mutual. Each master then needs a certificate with the role master and
## its node_id.
#   tls: off

## how long a follower waits for the leader before it starts an election; must exceed the time of a
## slow disk write.
#   heartbeat_timeout: 1s

## how long a candidate waits for votes; at least raft.heartbeat_timeout.
#   election_timeout: 1s

## how long a leader that reaches no quorum stays the leader; at most raft.heartbeat_timeout.
#   leader_lease: 500ms

## how often the master checks whether a snapshot is due.
#   snapshot_interval: 2m

## journal entries after which a snapshot is taken.
#   snapshot_threshold: 8192

## journal entries kept after a snapshot, so that a slow member can catch up from the log.
#   trailing_logs: 10240

## the master exits if a disk write takes longer than this, so that a stuck leader is replaced.
#   disk_stall_limit: 8s

# cluster:
## positive 31-bit id of the cluster; with 0, a new cluster chooses its id.
#   id: 0

## the founding members and their addresses, as id=host:port,id=host:port; the same on every master;
## empty for a single master. (reload)
#   members: ""

## with an empty disk, wait for `cluster add` to add this master to the cluster of cluster.id.
#   join: false

## with empty disks, wait for `cluster init`, so that the loss of all disks is not mistaken for a
## first start.
#   await_init: false

# backend:
## the token shared with backends, as file:/absolute/path or env:NAME.
#   token: ""

## Thrift protocol towards backends: binary, compact, binary-framed or compact-framed.
#   protocol: binary

## TLS towards backends: off, server (verify their certificates), or mutual (also present this
## master's).
#   tls: off

# refresh:
## off, or mutual to present this master's certificate to refreshers; each catalog sets whether its
## refresher uses TLS.
#   tls: off

# tls:
## this master's certificate, PEM; reloaded when it changes.
#   cert_file: ""

## the certificate's private key, PEM, mode 0600.
#   key_file: ""

## the trusted CAs, PEM.
#   ca_file: ""

# log:
## debug, info, warn or error. (reload)
#   level: info

## text or json.
#   format: text

## how long a stopping master may take to finish its current work. (reload)
# shutdown_timeout: 10s
