package dispatch

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

const (
	// prepareTime bounds resolving the secrets of one job.
	prepareTime = 5 * time.Second
	// accessTime bounds asking a catalog's service for the way to a table.
	accessTime = 30 * time.Second
	// prepareReserve is how long a job holds a slot and a token while its secrets are read. A slower source holds up
	// nobody: its job waits its turn again once the secrets are there.
	prepareReserve = 250 * time.Millisecond
	// preparedFor is how long resolved secrets wait for a slot before they are
	// dropped and resolved again.
	preparedFor = 5 * time.Second
	// maxPreparing bounds the preparations that run at once in one lane.
	maxPreparing = 64
)

var errNoFilter = errors.New("the filter was only in the memory of the leader that has admitted the job")

// lane groups preparations that hang together: a catalog's secrets may not resolve, and a search for clones reads its store.
type lane struct {
	catalog   string
	searches  bool
	compacts  bool // its search is short, so it waits behind no other
	holdFiles bool // it only reads the lease files
}

func laneOf(rec *job.Record) lane {
	return lane{catalog: rec.Target.Catalog, searches: searchesClones(rec), compacts: rec.Spec.Mutation == mutation.Compact}
}

// leave notes that a preparation has ended. r.mu is held.
func (r *run) leave(in lane) {
	if r.preparing[in]--; r.preparing[in] == 0 {
		delete(r.preparing, in)
	}
}

// searchesClones reports whether the preparation of a job reads the catalogs.
func searchesClones(rec *job.Record) bool {
	return sparesVersions(rec) || heedsClones(rec)
}

// sparesVersions reports whether a job must be told which versions others need.
func sparesVersions(rec *job.Record) bool {
	return rec.Spec.Mutation == mutation.Cleanup || rec.Spec.Mutation.ChoosesRows() || rec.Spec.Mutation == mutation.Unpin && !rec.Spec.Pin.Force
}

// heedsClones reports whether a job that deletes no version is told those that clones refer to. An erasure spares no file.
func heedsClones(rec *job.Record) bool {
	m := rec.Spec.Mutation
	return m == mutation.Verify || m == mutation.Repair || m == mutation.Compact && !rec.Spec.Erase
}

// Bounds of one dispatch; a job over them can never be sent.
const (
	maxStorageOptions = 64
	maxOptionKey      = 256
	maxOptionValue    = 4096
	maxDispatchSize   = 512 << 10
)

// preparation is the resolving of one job's secrets, and of what a cleanup must keep. It is in memory only, and
// guarded by run.mu.
type preparation struct {
	catalogRevision int64
	done            bool
	doneAt          time.Time
	options         map[string]string
	spared          job.Spared // by a cleanup, a repair or a compaction
}

// ready reports whether the preparation holds fresh options for the catalog as it
// is now.
func (p *preparation) ready(catalog *catalog.Catalog, now time.Time) bool {
	return p != nil && p.done && p.catalogRevision == catalog.Revision && now.Sub(p.doneAt) < preparedFor
}

// tooOldFor reports whether its search for clones was for a worker that asks again, and the chosen one does not.
func (p *preparation) tooOldFor(recheck bool) bool {
	return p != nil && p.spared.Recheck && !recheck
}

// take returns the prepared options, or the literal ones of a catalog that names
// no secret.
func (p *preparation) take(catalog *catalog.Catalog) map[string]string {
	if p != nil && p.done {
		return p.options
	}
	return literals(catalog)
}

func needsSecrets(catalog *catalog.Catalog) bool {
	for _, o := range catalog.StorageOptions() {
		if o.Ref != "" {
			return true
		}
	}
	return false
}

func literals(catalog *catalog.Catalog) map[string]string {
	options := make(map[string]string, len(catalog.Options))
	for _, o := range catalog.StorageOptions() {
		options[o.Key] = o.Value
	}
	return options
}

// beginPreparing resolves a job's secrets outside the round. r.mu is held.
func (r *run) beginPreparing(rec *job.Record, st *jobState, catalog *catalog.Catalog, recheck bool) {
	p := &preparation{catalogRevision: catalog.Revision}
	st.prep = p
	r.preparing[laneOf(rec)]++
	r.running.Go(func() {
		options, err := r.resolve(rec, catalog)
		var spared job.Spared
		if err == nil && rec.Spec.Mutation.ChoosesRows() && r.d.cfg.Filters.Of(rec) == "" {
			err = r.end(rec, job.NothingSent+errNoFilter.Error(), errNoFilter)
		}
		if err == nil && sparesVersions(rec) {
			spared, err = r.spare(rec, recheck)
		}
		if err == nil && heedsClones(rec) {
			spared.Versions = r.d.cfg.Referenced(r.rounds, rec)
		}
		r.prepared(rec, p, options, spared, err)
		r.wakeUp()
	})
}

func (r *run) prepared(rec *job.Record, p *preparation, options map[string]string, spared job.Spared, err error) {
	id := rec.ID
	r.mu.Lock()
	r.leave(laneOf(rec))
	if err == nil {
		p.done, p.doneAt, p.options, p.spared = true, time.Now(), options, spared
		r.mu.Unlock()
		return
	}
	if st := r.jobs[id]; st != nil && st.prep == p {
		st.prep = nil
	}
	r.mu.Unlock()
	r.release(id, false)
	if r.rounds.Err() != nil || errors.Is(err, errEnded) {
		return
	}
	r.log.Warn("a job could not be prepared; it stays PENDING", "job", id, "error", err)
	r.d.metrics.dispatches.WithLabelValues(string(classUnprepared)).Inc()
	r.setBack(id, err)
}

// resolve returns a job's storage options. A job that has not begun is ended if its catalog refuses it a key, or has been
// away for all of the job's time.
func (r *run) resolve(rec *job.Record, catalog *catalog.Catalog) (map[string]string, error) {
	if !catalog.MayVendFor(rec.Target.Locator) {
		ctx, cancel := context.WithTimeout(r.rounds, prepareTime)
		defer cancel()
		return source.StorageOptions(ctx, r.d.cfg.Resolver, catalog)
	}
	ctx, cancel := context.WithTimeout(r.rounds, accessTime)
	defer cancel()
	options, err := r.d.cfg.Access(ctx, rec.Target, source.Fresh)
	refused := lance.AccessDenied(err) || lance.Deleted(err) || lance.StoreDown(err) && r.hasWaitedOut(rec)
	if refused && rec.State == job.StatePending {
		return nil, r.end(rec, lance.NextOf(err).After(job.NothingSent+err.Error()), err)
	}
	return options, err
}

// needsPreparing reports whether something must be fetched before a job can be sent.
func needsPreparing(rec *job.Record, catalog *catalog.Catalog) bool {
	return needsSecrets(catalog) || catalog.MayVendFor(rec.Target.Locator) || searchesClones(rec)
}

// build makes the whole invocation, with an identity and a secret of its own.
func (a *attempt) build() (*backendapi.Invocation, error) {
	random := make([]byte, 32)
	if _, err := io.ReadFull(a.run.d.cfg.Random, random); err != nil {
		return nil, fmt.Errorf("no randomness for the invocation's secret: %w", err)
	}
	options := a.storageOptions()
	a.time = a.run.timeOf(a.rec)
	return &backendapi.Invocation{
		Record: a.rec, DispatchRevision: a.rec.Revision + 1, InvocationID: job.UUID([16]byte(random[16:])), ProcessEpoch: a.epoch,
		DeadlineAt:     times.Millis(nowMillis(a.run.d.wall(time.Now())) + a.time.Milliseconds()),
		StorageOptions: options, Secret: hex.EncodeToString(random[:16]), Spared: a.spared, Mark: a.mark(),
		AcceptsClientBugs: a.acceptsClientBugs(), Others: a.others(), Recalls: a.recalls(), Where: a.run.d.cfg.Filters.Of(a.rec),
	}, nil
}

// acceptsClientBugs asks the rule in force, which may have changed while the job waited.
func (a *attempt) acceptsClientBugs() (accepts bool) {
	a.run.d.cfg.Reader.Read(func(l *job.Live) {
		r := l.RuleInForce(a.rec.Target)
		accepts = a.backend.Worker && r != nil && r.AcceptClientBugs
	})
	return accepts
}

// recalls is for the jobs that change an index without building it.
func (a *attempt) recalls() *backendapi.Recalls {
	m, known := a.rec.Spec.Mutation, a.run.d.cfg.Recalls
	if !a.backend.Worker || known == nil || m != mutation.Optimize && m != mutation.Compact {
		return nil
	}
	return known(a.rec)
}

// others is for the jobs whose commits could fail another's write.
func (a *attempt) others() backendapi.Others {
	m := a.rec.Spec.Mutation
	if !a.backend.Worker || !a.rec.Spec.OfRule() || m != mutation.Compact && m != mutation.Cleanup && m != mutation.Repair {
		return backendapi.Others{}
	}
	others := backendapi.Others{Unattended: true}
	if lastHeld := a.run.d.cfg.LastHeld; lastHeld != nil {
		book := a.run.rulebook()
		span := lastHeld(job.PlacesOf(book.Catalogs, a.rec.Target.Locator, a.rec.Target.Name)...)
		others.Held = [2]int64{int64(span[0]), int64(span[1])}
	}
	return others
}

// mark returns what the worker is to leave in the table, or nil.
func (a *attempt) mark() *job.AuthorMark {
	if a.run.d.cfg.Unmarked || !a.backend.Worker || a.rec.Spec.Mutation.Def().ReadOnly {
		return nil
	}
	var cluster job.Cluster
	a.run.d.cfg.Reader.Read(func(l *job.Live) { cluster = l.Cluster() })
	return cluster.MarkOf(a.rec)
}

// storageOptions are the catalog's. A worker also gets what this master has found out of the store, if there is room.
// Where the caller has described the table, masters may have no access to the store, and do not ask it.
func (a *attempt) storageOptions() map[string]string {
	if !a.backend.Worker { // it renews no key
		delete(a.options, storage.Vended)
	}
	if a.run.d.cfg.ForWorker == nil || !a.backend.Worker || a.rec.Snapshot.Source == job.SnapshotCaller {
		return a.options
	}
	options := a.run.d.cfg.ForWorker(a.run.rounds, a.rec.Target.Locator, a.options, storage.Loopback(a.backend.Address.Host))
	if len(options) > maxStorageOptions {
		return a.options
	}
	return options
}

func secretHash(invocation *backendapi.Invocation) job.Hash {
	return sha256.Sum256([]byte(invocation.Secret))
}

// overBounds says which bound an invocation breaks; empty when it breaks none. It
// names options and never shows their values.
func overBounds(sender Sender, invocation *backendapi.Invocation) (string, error) {
	if n := len(invocation.StorageOptions); n > maxStorageOptions {
		return fmt.Sprintf("the catalog has %d storage options; at most %d can be sent", n, maxStorageOptions), nil
	}
	longest := ""
	vended := invocation.StorageOptions[storage.Vended] != "" // a token can be longer, and only our workers get this option
	for key, value := range invocation.StorageOptions {
		if len(key) > maxOptionKey {
			return fmt.Sprintf("a storage option's key has %d bytes; at most %d can be sent", len(key), maxOptionKey), nil
		}
		if len(value) > maxOptionValue && !vended && (longest == "" || key < longest) {
			longest = key
		}
	}
	if longest != "" {
		return fmt.Sprintf("the value of storage option %s has %d bytes; at most %d can be sent",
			longest, len(invocation.StorageOptions[longest]), maxOptionValue), nil
	}
	size, err := sender.Size(invocation)
	if err != nil {
		return "", fmt.Errorf("the invocation cannot be encoded: %w", err)
	}
	if size > maxDispatchSize {
		return fmt.Sprintf("the invocation has %d bytes; at most %d can be sent", size, maxDispatchSize), nil
	}
	return "", nil
}
