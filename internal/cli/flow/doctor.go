package flow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job/alert"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Diagnosis is what the doctor found.
type Diagnosis struct {
	Warnings []members.Warning `json:"warnings"`
	Healthy  []string          `json:"well"`
}

func (d *Diagnosis) add(c alert.Condition, code members.WarningCode, message string, next remedy.Step) {
	d.Warnings = append(d.Warnings, members.NewWarning(c, code, next, "%s", message))
}

// leaderTime is how long the doctor waits for what the leader knows.
const leaderTime = 3 * time.Second

// Diagnose examines a cluster. stale reads from any one master, for when there is no leader.
func Diagnose(ctx context.Context, c, stale *client.Client, now time.Time) (d Diagnosis, err error) {
	masters := c.Masters(ctx)
	silent := alert.ClusterDown
	if slices.ContainsFunc(masters, func(m client.Master) bool { return m.Problem == nil }) {
		silent = alert.TargetDown // the leader knows whether that puts the quorum at risk
	}
	var answer, clusters []string
	for _, m := range masters {
		if m.Problem != nil {
			d.add(silent, members.WarnUnreachable, m.Problem.Detail, m.Problem.Step)
			continue
		}
		answer = append(answer, m.Node.NodeID)
		if which := fmt.Sprintf("%d in incarnation %d", m.Node.ClusterID, m.Node.Incarnation); m.Node.ClusterID != 0 && !slices.Contains(clusters, which) {
			clusters = append(clusters, which)
		}
	}
	if len(answer) == 0 {
		return d, nil // each has a reason
	}
	d.Healthy = append(d.Healthy, fmt.Sprintf("%d of %d masters answer: %s", len(answer), len(masters), strings.Join(answer, ", ")))
	if len(clusters) > 1 {
		d.add(alert.CutOff, "CLUSTERS", "these masters are not of one cluster: "+strings.Join(clusters, "; "),
			remedy.Do("leave out those of other clusters; stop those of an older incarnation for good"))
	}
	k, err := askLeader(ctx, c)
	if failed, ok := errors.AsType[*api.Problem](err); ok {
		d.add(alert.NoLeader, "NO_LEADER", failed.Detail, failed.Step)
		k, err = stale.Cluster(context.WithoutCancel(ctx))
		d.Warnings = append(d.Warnings, k.Warnings...)
	} else if err == nil {
		d.Healthy = append(d.Healthy, k.Node.LeaderID+" leads "+text.Cluster(k))
		d.Warnings = append(d.Warnings, d.examineTables(ctx, c, k)...)
		d.examineEmptyDisks(masters, k)
		d.examineCatalogs(ctx, c)
		d.examineTokens(ctx, c, now)
	}
	members.UrgentFirst(d.Warnings)
	return d, err
}

// examineEmptyDisks warns of masters that wait beside the cluster, as after a restore. The leader knows only its members.
func (d *Diagnosis) examineEmptyDisks(masters []client.Master, k api.Cluster) {
	for _, m := range masters {
		if m.Problem != nil || m.Node.ClusterID != 0 || slices.ContainsFunc(k.Members, func(member members.MemberStatus) bool { return member.NodeID == m.Node.NodeID }) {
			continue
		}
		d.add(alert.MemberDown, "NOT_A_MEMBER", m.Node.NodeID+" has an empty disk, and is no member",
			remedy.Run("add it with", remedy.Lancemaster("cluster", "add", m.Node.NodeID, m.Node.RaftAddress)))
	}
}

func askLeader(ctx context.Context, c *client.Client) (api.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderTime)
	defer cancel()
	return c.Cluster(ctx)
}

// examineTables says what polling allows and costs. It returns the warnings of the cluster once the leader has looked for
// missing files, as it does for a status. A list of tables has it do that.
func (d *Diagnosis) examineTables(ctx context.Context, c *client.Client, before api.Cluster) []members.Warning {
	listing, cancel := context.WithTimeout(ctx, leaderTime)
	defer cancel()
	list, err := c.Tables(listing, report.Query{Limit: 1})
	if err != nil || list.Summary.Tables == 0 {
		return before.Warnings
	}
	if s := list.Summary; s.Polling.Lag > 0 {
		d.Healthy = append(d.Healthy, describePolling(s))
	}
	now, err := askLeader(ctx, c)
	if err != nil {
		return before.Warnings
	}
	return now.Warnings
}

func describePolling(s report.Summary) string {
	cost := fmt.Sprintf("polling takes about %d requests a day, or %.2f USD on Amazon S3", s.Requests.Head+s.Requests.Get+s.Requests.List, s.Requests.USD)
	if s.Polling.Notices {
		return "with change notices, quiet tables are polled once a day; " + cost
	}
	return fmt.Sprintf("without change notices, the budget of requests allows a lag of %s; %s", s.Polling.Lag, cost)
}

// examineCatalogs has many catalogs checked at once, so that stores that hang do not add up.
func (d *Diagnosis) examineCatalogs(ctx context.Context, c *client.Client) {
	const atOnce = 32
	ctx, cancel := context.WithTimeout(ctx, 2*checkTime)
	defer cancel()
	list, err := c.Catalogs(ctx)
	if err != nil {
		d.Warnings = append(d.Warnings, members.Warning{Code: api.WarnCatalog, Message: "the catalogs were not checked: " + err.Error()})
		return
	}
	checks := make([]api.CatalogCheck, len(list.Catalogs))
	inParallel(len(checks), atOnce, func(i int) { checks[i] = CatalogWarnings(ctx, c, list.Catalogs[i].Name) })
	listed := 0
	for _, check := range checks {
		d.Warnings = append(d.Warnings, check.Warnings...)
		if check.Listed {
			listed++
		}
	}
	if listed > 0 {
		d.Healthy = append(d.Healthy, fmt.Sprintf("the leader can list %d of %d catalogs", listed, len(checks)))
	}
}

// checkTime is how long a command waits for the check of a catalog, which the master ends sooner.
const checkTime = 12 * time.Second

// CatalogWarnings has a catalog checked. One that was removed meanwhile has none.
func CatalogWarnings(ctx context.Context, c *client.Client, name string) (check api.CatalogCheck) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	check, err := c.CheckCatalog(ctx, name)
	if p, ok := errors.AsType[*api.Problem](err); err != nil && (!ok || p.Code != refuse.CodeNotFound) {
		check.Warnings = []members.Warning{{
			Code: api.WarnCatalog, Message: fmt.Sprintf("catalog %s was not checked: %v", name, err), Step: remedy.Run("", remedy.Lancemaster("doctor")),
		}}
	}
	return check
}

// What token create and the doctor say of the role submit.
const (
	SubmitRisk = "the role submit can roll a table back and delete its versions, which loses rows for good"
	SubmitCure = "give programs a token with --role maintain, or --role notify if they only send notices"
)

// examineTokens warns of tokens that may do too much, or have expired. Only an admin gets to see them.
func (d *Diagnosis) examineTokens(ctx context.Context, c *client.Client, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, leaderTime)
	defer cancel()
	list, _ := c.Tokens(ctx)
	for _, t := range list.Tokens {
		warn := func(code members.WarningCode, first, format string, args ...any) {
			next := remedy.Run(first+", then", remedy.Lancemaster("token", "revoke", t.Name))
			d.Warnings = append(d.Warnings, members.Warning{Code: code, Message: fmt.Sprintf(format, args...), Step: next})
		}
		switch {
		case slices.ContainsFunc(d.Warnings, func(w members.Warning) bool {
			return w.Code == api.WarnTokenExpiry && slices.Contains(w.Command, t.Name)
		}):
		case t.Expired(times.MillisOf(now)):
			warn(api.WarnTokenExpiry, "create a new one if it is still needed", "the token %s expired at %s", t.Name, t.ExpiresAt)
		case t.Role == authz.RoleSubmit:
			warn("TOKEN_ROLE", SubmitCure, "the token %s is too strong for a program: %s", t.Name, SubmitRisk)
		}
	}
}
