package dispatch

// WaitCode names, for programs, what keeps a PENDING job from being sent.
type WaitCode string

// The codes, in the order in which a round looks for them.
const (
	WaitSending   WaitCode = "SENDING"         // an attempt is under way
	WaitPaused    WaitCode = "DISPATCH_PAUSED" // the setting dispatch.paused
	WaitTableHeld WaitCode = "TABLE_HELD"      // by a batch job
	WaitRetry     WaitCode = "RETRY_LATER"     // an error of its own, until its next try
	WaitCatalog   WaitCode = "CATALOG_MISSING"
	WaitLocal     WaitCode = "LOCAL_DATASET" // the rule about file: datasets
	WaitPreparing WaitCode = "PREPARING"     // its secrets, or others', are being resolved
	WaitRate      WaitCode = "RATE_LIMITED"  // the setting dispatch.max_per_round
	WaitBackend   WaitCode = "NO_ELIGIBLE_BACKEND"
)

// wait is why a round did not send a job: for programs and for people. The zero value
// says that none has looked at it.
type wait struct {
	code WaitCode
	text string
}
