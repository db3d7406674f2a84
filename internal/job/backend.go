package job

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Bounds on a backend's labels.
const (
	MaxLabels     = 32
	MaxLabelKey   = 64
	MaxLabelValue = 256
)

// addBackend registers an address under an id of its own. An id's address never
// changes and one address has one id, so that a slot is never counted twice.
func addBackend(v View, c AddBackend) (Change, *refuse.Refusal) {
	if refusal := checkAddress(c.Address); refusal != nil {
		return Change{}, refusal
	}
	if refusal := checkLabels(c.Labels); refusal != nil {
		return Change{}, refusal
	}
	if id, taken := v.BackendAt(c.Address); taken {
		if old := v.Backend(id); c.Worker && old.Worker && old.Address == c.Address {
			return registerAgain(old, c)
		}
		return Change{}, refuse.With(refuse.CodeAlreadyExists, fmt.Sprintf("backend %d is registered at this host with one of these ports already", id),
			"use that one, or remove it first")
	}
	cluster := v.Cluster()
	b := &Backend{
		ID: cluster.NextBackend, Address: c.Address, State: BackendActive, Labels: slices.Clone(c.Labels), Worker: c.Worker,
		CreatedAt: c.At, UpdatedAt: c.At, UpdatedBy: c.Actor, Credential: c.Credential,
	}
	cluster.NextBackend++
	return Change{
		Cluster: &cluster,
		Backend: &BackendChange{ID: b.ID, New: b},
		Answer:  Answer{Backend: b},
	}, nil
}

// setBackendState drains or undrains: a draining backend keeps what it has and
// takes nothing new.
func setBackendState(v View, c SetBackendState) (Change, *refuse.Refusal) {
	old, refusal := findBackend(v, c.Backend)
	if refusal != nil {
		return Change{}, refusal
	}
	if !c.State.Valid() {
		return Change{}, refuse.Invalid("a backend is active or draining and nothing else")
	}
	if c.Stopped {
		b := *old
		b.Stopped = true
		return Change{Backend: &BackendChange{ID: b.ID, Old: old, New: &b}, Answer: Answer{Backend: &b}}, nil
	}
	if old.State == c.State {
		return Change{Answer: Answer{Backend: old, Existing: true}}, nil
	}
	b := *old
	if b.Worker && v.Cluster().Level >= CredentialLevel {
		b.Credential = old.Owner() // an older entry has it only in UpdatedBy
	}
	b.State, b.UpdatedAt, b.UpdatedBy = c.State, c.At, c.Actor
	return Change{
		Backend: &BackendChange{ID: b.ID, Old: old, New: &b},
		Answer:  Answer{Backend: &b},
	}, nil
}

func removeBackend(v View, p Position, c RemoveBackend) (Change, *refuse.Refusal) {
	old, refusal := findBackend(v, c.Backend)
	if refusal != nil {
		return Change{}, refusal
	}
	if old.Worker {
		return Change{
			Jobs: abandon(v, p, c.Header, old.ID), Backend: &BackendChange{ID: old.ID, Old: old}, Answer: Answer{Backend: old},
		}, nil
	}
	if held := v.SlotsHeld(old.ID); held > 0 {
		return Change{}, refuse.New(refuse.CodeInUse, fmt.Sprintf("backend %d was not removed: slots (%d) are held on it", old.ID, held),
			remedy.Run("drain it and wait for termination proofs, or release the slots of jobs whose workers you know to be gone;"+
				" see who holds them with", remedy.Lancemaster("job", "list", "--open", "--backend", fmt.Sprint(old.ID))))
	}
	return Change{Backend: &BackendChange{ID: old.ID, Old: old}, Answer: Answer{Backend: old}}, nil
}

// abandon ends the attempts of a worker that is gone. Its jobs go to others.
func abandon(v View, p Position, h Header, id BackendID) (changes []JobChange) {
	for _, jobID := range v.OpenJobs() {
		if r := v.Job(jobID); r != nil && r.Dispatch.BackendID == id && r.HoldsSlot() {
			change, _ := endAttempt(v, p, Complete{
				Header: h, Code: CodeNoTrustedResult, Message: fmt.Sprintf("worker %d was removed", id), Proof: ProofNone, MayRetry: true,
			}, r)
			changes = append(changes, change.Jobs...)
		}
	}
	return changes
}

func findBackend(v View, id BackendID) (*Backend, *refuse.Refusal) {
	if b := v.Backend(id); b != nil {
		return b, nil
	}
	return nil, refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no worker or backend %d", id), remedy.Run("see", remedy.Lancemaster("worker", "list")))
}

func checkAddress(a Address) *refuse.Refusal {
	if ip, err := netip.ParseAddr(a.Host); err == nil {
		if ip.Zone() != "" {
			return refuse.Invalid("the host is an address with a zone, which means something else on each master")
		}
	} else if !safetext.IsHostName(a.Host) {
		return refuse.Invalid("the host must be a DNS name of at most %d bytes, or an IP address without brackets", safetext.MaxHost)
	}
	for _, port := range []int32{a.BePort, a.HeartbeatPort} {
		if port < 1 || port > 65535 {
			return refuse.Invalid("port %d is not between 1 and 65535", port)
		}
	}
	if a.BePort == a.HeartbeatPort {
		return refuse.Invalid("the backend port and the heartbeat port are the same")
	}
	return nil
}

func checkLabels(labels []Label) *refuse.Refusal {
	if len(labels) > MaxLabels {
		return refuse.Invalid("%d labels were given; at most %d are allowed", len(labels), MaxLabels)
	}
	for i, l := range labels {
		if l.Key == "" {
			return refuse.Invalid("a label has no key")
		}
		if r := refuse.CheckLine("a label's key", l.Key, MaxLabelKey); r != nil {
			return r
		}
		if r := refuse.CheckLine("a label's value", l.Value, MaxLabelValue); r != nil {
			return r
		}
		if i > 0 && labels[i-1].Key >= l.Key {
			return refuse.Invalid("labels are given sorted by key, each once")
		}
	}
	return nil
}

// hostKey makes equal hosts equal strings: names in any case, addresses in any
// spelling.
func hostKey(host string) string {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().String()
	}
	return strings.TrimSuffix(safetext.Lower(host), ".")
}
