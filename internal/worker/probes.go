package worker

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
)

// probeLife is how long a passed probe counts. The server behind an endpoint can be replaced.
const probeLife = 15 * time.Minute

// probes remembers the stores that have passed the probe of engine/safety/store.py, since a job's process cannot.
type probes struct {
	mu sync.Mutex
	at map[storeKey]time.Time
}

// storeKey stands for a bucket and the options that reach it. It is a hash, so that secrets are not kept.
type storeKey [sha256.Size]byte

func storeOf(d *backend.TLanceIndexJobDispatch) storeKey {
	scheme, rest, _ := strings.Cut(d.DatasetURI, "://")
	bucket, _, _ := strings.Cut(rest, "/")
	return sha256.Sum256(fmt.Appendf(nil, "%q %q %q", scheme, bucket, lasting(d.StorageOptions)))
}

func (p *probes) passed(store storeKey) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.at, func(_ storeKey, at time.Time) bool { return time.Since(at) > probeLife })
	_, found := p.at[store]
	return found
}

func (p *probes) pass(store storeKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.at == nil {
		p.at = map[storeKey]time.Time{}
	}
	p.at[store] = time.Now()
}
