package transition

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// addBackend registers an address under an id of its own. An id's address never
// changes and one address has one id, so that a slot is never counted twice.
func addBackend(v job.View, c job.AddBackend) (job.Change, *refuse.Refusal) {
	if refusal := checkAddress(c.Address); refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := checkLabels(c.Labels); refusal != nil {
		return job.Change{}, refusal
	}
	if id, taken := v.BackendAt(c.Address); taken {
		if old := v.Backend(id); c.Worker && old.Worker && old.Address == c.Address {
			return registerAgain(old, c)
		}
		return job.Change{}, refuse.With(refuse.CodeAlreadyExists, fmt.Sprintf("backend %d is registered at this host with one of these ports already", id),
			"use that one, or remove it first")
	}
	cluster := v.Cluster()
	b := &job.Backend{
		ID: cluster.NextBackend, Address: c.Address, State: job.BackendActive, Labels: slices.Clone(c.Labels), Worker: c.Worker,
		CreatedAt: c.At, UpdatedAt: c.At, UpdatedBy: c.Actor, Credential: c.Credential,
	}
	cluster.NextBackend++
	return job.Change{
		Cluster: &cluster,
		Backend: &job.BackendChange{ID: b.ID, New: b},
		Answer:  job.Answer{Backend: b},
	}, nil
}

// setBackendState drains or undrains: a draining backend keeps what it has and
// takes nothing new.
func setBackendState(v job.View, c job.SetBackendState) (job.Change, *refuse.Refusal) {
	old, refusal := findBackend(v, c.Backend)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if !c.State.Valid() {
		return job.Change{}, refuse.Invalid("a backend is active or draining and nothing else")
	}
	if c.Stopped {
		b := *old
		b.Stopped = true
		return job.Change{Backend: &job.BackendChange{ID: b.ID, Old: old, New: &b}, Answer: job.Answer{Backend: &b}}, nil
	}
	if old.State == c.State {
		return job.Change{Answer: job.Answer{Backend: old, Existing: true}}, nil
	}
	b := *old
	if b.Worker && v.Cluster().Level >= job.CredentialLevel {
		b.Credential = old.Owner() // an older entry has it only in UpdatedBy
	}
	b.State, b.UpdatedAt, b.UpdatedBy = c.State, c.At, c.Actor
	return job.Change{
		Backend: &job.BackendChange{ID: b.ID, Old: old, New: &b},
		Answer:  job.Answer{Backend: &b},
	}, nil
}

func removeBackend(v job.View, p job.Position, c job.RemoveBackend) (job.Change, *refuse.Refusal) {
	old, refusal := findBackend(v, c.Backend)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if old.Worker {
		return job.Change{
			Jobs: abandon(v, p, c.Header, old.ID), Backend: &job.BackendChange{ID: old.ID, Old: old}, Answer: job.Answer{Backend: old},
		}, nil
	}
	if held := v.SlotsHeld(old.ID); held > 0 {
		return job.Change{}, refuse.New(refuse.CodeInUse, fmt.Sprintf("backend %d was not removed: slots (%d) are held on it", old.ID, held),
			remedy.Run("drain it and wait for termination proofs, or release the slots of jobs whose workers you know to be gone;"+
				" see who holds them with", remedy.Lancemaster("job", "list", "--open", "--backend", fmt.Sprint(old.ID))))
	}
	return job.Change{Backend: &job.BackendChange{ID: old.ID, Old: old}, Answer: job.Answer{Backend: old}}, nil
}

// abandon ends the attempts of a worker that is gone. Its jobs go to others.
func abandon(v job.View, p job.Position, h job.Header, id job.BackendID) (changes []job.JobChange) {
	for _, jobID := range v.OpenJobs() {
		if r := v.Job(jobID); r != nil && r.Dispatch.BackendID == id && r.HoldsSlot() {
			change, _ := endAttempt(v, p, job.Complete{
				Header: h, Code: job.CodeNoTrustedResult, Message: fmt.Sprintf("worker %d was removed", id), Proof: job.ProofNone, MayRetry: true,
			}, r)
			changes = append(changes, change.Jobs...)
		}
	}
	return changes
}

func findBackend(v job.View, id job.BackendID) (*job.Backend, *refuse.Refusal) {
	if b := v.Backend(id); b != nil {
		return b, nil
	}
	return nil, refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no worker or backend %d", id), remedy.Run("see", remedy.Lancemaster("worker", "list")))
}

func checkAddress(a job.Address) *refuse.Refusal {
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

func checkLabels(labels []job.Label) *refuse.Refusal {
	if len(labels) > job.MaxLabels {
		return refuse.Invalid("%d labels were given; at most %d are allowed", len(labels), job.MaxLabels)
	}
	for i, l := range labels {
		if l.Key == "" {
			return refuse.Invalid("a label has no key")
		}
		if r := refuse.CheckLine("a label's key", l.Key, job.MaxLabelKey); r != nil {
			return r
		}
		if r := refuse.CheckLine("a label's value", l.Value, job.MaxLabelValue); r != nil {
			return r
		}
		if i > 0 && labels[i-1].Key >= l.Key {
			return refuse.Invalid("labels are given sorted by key, each once")
		}
	}
	return nil
}

// registerAgain answers a worker that has an entry, and records its credential there.
func registerAgain(old *job.Backend, c job.AddBackend) (job.Change, *refuse.Refusal) {
	sameCredential := c.Credential == (job.Credential{}) || c.Credential == old.Credential
	if sameCredential && !old.Stopped {
		return job.Change{Answer: job.Answer{Backend: old, Existing: true}}, nil
	}
	if refusal := old.CheckOwner(c.Credential); refusal != nil && !sameCredential {
		return job.Change{}, refusal
	}
	b := *old
	b.Credential = cmp.Or(c.Credential, old.Credential)
	b.Stopped = false
	return job.Change{Backend: &job.BackendChange{ID: b.ID, Old: old, New: &b}, Answer: job.Answer{Backend: &b}}, nil
}
