package testcluster

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
)

// awaitVoters waits until a master shows n members, which all vote and answer.
func (c *Cluster) awaitVoters(t *testing.T, token string, m *Master, n int) (state api.Cluster) {
	t.Helper()
	caller := c.caller(t, token, m)
	var err error
	if !Until(time.Minute, func() bool {
		state, err = caller.Cluster(t.Context())
		return err == nil && len(state.Members) == n &&
			!slices.ContainsFunc(state.Members, func(s members.MemberStatus) bool { return !s.Voter || !s.Reachable })
	}) {
		t.Fatalf("%s does not show %d voters: %+v, %v", m.Name, n, state, err)
	}
	return state
}

func putCatalog(t *testing.T, c *client.Client, name string) {
	t.Helper()
	_, err := c.PutCatalog(t.Context(), catalog.Catalog{Name: name, Store: "s3", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
	check(t, err)
}

func wantCatalogs(t *testing.T, c *client.Client, want ...string) {
	t.Helper()
	all, err := c.Catalogs(t.Context())
	check(t, err)
	var got []string
	for _, catalog := range all.Catalogs {
		got = append(got, catalog.Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the catalogs are %v, want %v", got, want)
	}
}

// A follower passes on the request to remove the leader. The leader first hands over the leadership. The follower must
// not drop the request then, since that would cancel the leader's work on it.
func TestTheLeaderIsRemovedByWayOfAFollower(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		follower := c.others(leader)[0]
		c.awaitVoters(t, "", follower, masters)
		caller := c.caller(t, "", follower)
		check(t, caller.RemoveMember(t.Context(), leader.Name))
		state, err := caller.Cluster(t.Context())
		check(t, err)
		if len(state.Members) != 2 || slices.ContainsFunc(state.Members, func(m members.MemberStatus) bool { return m.NodeID == leader.Name }) {
			t.Errorf("after %s was removed the members are %+v", leader.Name, state.Members)
		}
		// It may have been cut off before it heard of its removal. Then the others tell it.
		if !Until(time.Minute, func() bool {
			ready, reason := leader.App().Ready()
			return !ready && (strings.Contains(reason, "no member any more; stop it") ||
				strings.Contains(reason, " refuses this master (UNKNOWN_MEMBER): ") && strings.Contains(reason, "it was never added, or was removed"))
		}) {
			t.Error("the removed master does not say that it was removed")
		}
	})
}

// restoreAlone saves a snapshot of the cluster, and restores one master from it.
func (c *Cluster) restoreAlone(t *testing.T, m *Master, former api.Cluster) {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "backup.lms"))
	check(t, err)
	_, err = c.caller(t, "", m).Snapshot(t.Context(), f)
	check(t, errors.Join(err, f.Close(), m.Stop()))
	_, err = backup.Restore(t.Context(), backup.Options{
		DataDir: m.dir, NodeID: m.Name, Address: m.at(raftPort), ClusterID: former.Node.ClusterID,
		Confirm: func(backup.Plan) error { return nil }, Logger: slog.New(slog.DiscardHandler),
	}, f.Name(), true)
	check(t, err)
	check(t, m.Start(t.Context()))
}

// One of three members is restored from a backup while the other two go on: the mistake that the page on backups warns
// of. Neither cluster takes anything from the other. An empty disk joins the restored one.
func TestARestoredNodeAndItsFormerCluster(t *testing.T) {
	own := map[string]map[string]string{}
	formedAs(t, own, func(t *testing.T, c *Cluster, leader *Master) {
		ctx, a, b := t.Context(), c.Masters[0], c.Masters[1]
		putCatalog(t, c.caller(t, "", leader), "before")
		former := c.awaitVoters(t, "", leader, masters)
		c.restoreAlone(t, a, former)
		restored, old := c.caller(t, "", a), c.caller(t, "", c.others(a)...)
		putCatalog(t, old, "old")
		putCatalog(t, restored, "restored")
		wantCatalogs(t, old, "before", "old")
		wantCatalogs(t, restored, "before", "restored")
		if n := c.awaitVoters(t, "", a, 1).Node; !n.Quarantined || n.Incarnation != 2 || n.ClusterID != former.Node.ClusterID ||
			!strings.HasPrefix(n.QuarantineCause, "restored from the snapshot that node ") {
			t.Errorf("the restored master is %+v", n)
		}

		// An old disk is not taken, and a wiped one is.
		check(t, errors.Join(b.Stop(), c.Masters[2].Stop(), b.Start(ctx)))
		member := api.NewMember{NodeID: b.Name, Address: b.at(raftPort)}
		if _, err := restored.AddMember(ctx, member); err == nil || !strings.Contains(err.Error(), "incarnation") {
			t.Errorf("a disk of the former cluster: %v", err)
		}
		var why string
		if !Until(time.Minute, func() bool {
			_, why = b.App().Ready()
			return strings.Contains(why, " a (NEW_INCARNATION): ") || strings.Contains(why, "a refuses this master (")
		}) || !strings.Contains(why, "empty its data directory") {
			t.Errorf("the disk of the former cluster says of itself: %s", why)
		}
		own[b.Name] = map[string]string{
			"cluster.members": "", "cluster.join": "true", "cluster.id": fmt.Sprint(former.Node.ClusterID), "raft.advertise": member.Address,
		}
		check(t, errors.Join(b.Stop(), os.RemoveAll(b.dir), b.Start(ctx)))
		_, err := restored.AddMember(ctx, member)
		check(t, err)
		c.awaitVoters(t, "", a, 2)
		if n, err := c.caller(t, "", b).Node(ctx, b.Address()); err != nil || n.Incarnation != 2 || !n.Quarantined {
			t.Errorf("the member that joined is %+v, %v", n, err)
		}
	})
}

// certify writes a new certificate for each master, and returns the configuration that uses them.
func certify(t *testing.T, ca tlsconf.Pair, dir string) map[string]map[string]string {
	t.Helper()
	own := map[string]map[string]string{}
	for i := range masters {
		name := masterName(i)
		pair, err := tlsconf.Issue(ca, tlsconf.Request{
			Name: name, Role: tlsconf.RoleMaster, Node: name, Hosts: []string{MasterAddr(i).String()}, Validity: time.Hour,
		}, time.Now())
		check(t, err)
		own[name] = map[string]string{"raft.tls": "mutual"}
		for key, content := range map[string][]byte{"tls.cert_file": pair.Cert, "tls.key_file": pair.Key(), "tls.ca_file": ca.Cert} {
			own[name][key] = filepath.Join(dir, name+"."+key)
			check(t, os.WriteFile(own[name][key], content, 0o600))
		}
	}
	return own
}

// Masters that are given new certificates make their connections anew, and go on as a cluster.
func TestMastersConnectAnewWithNewCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, err := tlsconf.NewCA("ca", time.Now(), time.Hour)
		check(t, err)
		dir := t.TempDir()
		c, leader := form(t, Config{Own: certify(t, ca, dir)})
		follower := c.others(leader)[0]
		putCatalog(t, c.caller(t, "", follower), "before")
		c.awaitVoters(t, "", follower, masters)
		certify(t, ca, dir)
		before := map[*Master][]net.Conn{}
		for _, m := range c.Masters {
			before[m] = m.host.Conns()
		}
		for _, m := range c.Masters {
			cfg, err := m.config()
			check(t, err)
			old := slices.DeleteFunc(before[m], func(conn net.Conn) bool { return conn.LocalAddr().String() == m.Address() })
			m.App().Reload(cfg, nil)
			if len(old) == 0 || slices.ContainsFunc(m.host.Conns(), func(conn net.Conn) bool { return slices.Contains(old, conn) }) {
				t.Errorf("%s had %d connections to masters, and has not closed them all", m.Name, len(old))
			}
		}
		c.awaitVoters(t, "", follower, masters)
		putCatalog(t, c.caller(t, "", follower), "after")
		wantCatalogs(t, c.caller(t, "", follower), "after", "before")
	})
}
