package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// awaitSettings waits until all running members have the given settings. A timeout also logs the last ones that differed.
func awaitSettings(t *testing.T, c *raftfsmtest.Cluster, want znode.Settings) {
	t.Helper()
	var mismatch string
	defer func() {
		if mismatch != "" {
			t.Log(mismatch)
		}
	}()
	c.Eventually(fmt.Sprintf("all running members have the settings %+v", want), func() bool {
		states := c.States()
		mismatch = ""
		if i := slices.IndexFunc(states, func(s *znode.State) bool { return s != nil && s.Settings != want }); i >= 0 {
			mismatch = fmt.Sprintf("%s last had the settings %+v", c.Name(i), states[i].Settings)
		}
		return mismatch == ""
	})
}

// The cluster's quota and history size follow the smallest member, even an observer. While that member is down, limits
// can fall but not rise. These changes use no zxid.
func TestTheMemberWithTheLeastCapacityDeterminesTheSizeLimits(t *testing.T) {
	const mib = 1 << 20
	capacities := []raftfsm.Capacity{{QuotaBytes: 800 * mib}, {QuotaBytes: 400 * mib}, {QuotaBytes: 900 * mib}, {QuotaBytes: 8 * mib}}
	const observer = 3
	cfg := raftfsmtest.Config{NonVoters: 1, DigestEvery: time.Second, Attach: func(i int) raftfsmtest.Attachment {
		return raftfsmtest.Attachment{Capacity: capacities[i]}
	}}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		for i, s := range c.States() {
			if want := (znode.Settings{QuotaBytes: 8 * mib, HistoryBytes: mib, SurplusBytes: mib / 8}); s.Settings != want || s.Zxid != 0 {
				t.Fatalf("%s has the settings %+v at zxid %d, want %+v at zxid 0", c.Name(i), s.Settings, s.Zxid, want)
			}
		}

		// A new leader does not raise the limit while the smallest member is down, but it still lowers a limit.
		c.Stop(observer)
		capacities[0].HasHistoryBytes = true
		for i := range observer {
			c.Restart(i)
			c.WaitLeader()
			time.Sleep(10 * time.Second)
		}
		awaitSettings(t, c, znode.Settings{QuotaBytes: 8 * mib})

		capacities[0].HasHistoryBytes = false
		capacities[observer].QuotaBytes = 1000 * mib
		c.Restart(0)
		c.Start(observer)
		awaitSettings(t, c, znode.Settings{QuotaBytes: 400 * mib, HistoryBytes: 50 * mib, SurplusBytes: 50 * mib / 8})
		c.WaitReady()
		if s := c.Converge(); s.Zxid != 0 {
			t.Errorf("the changes of settings used %d zxids, want 0", s.Zxid)
		}
	})
}

// After two members crash and restart, all members have the same subtree quota usage and cluster settings, and the
// subtree quota is still enforced. A backup that exceeds the cluster's quota is refused with ErrStateTooLarge.
// Restoring a smaller one brings back its usage and keeps the settings.
func TestQuotasAndSettingsSurviveCrashesSnapshotsAndRestores(t *testing.T) {
	cfg := raftfsmtest.Config{SnapshotBytes: 4 << 10, DigestEvery: time.Second, Attach: func(i int) raftfsmtest.Attachment {
		return raftfsmtest.Attachment{Capacity: raftfsm.Capacity{QuotaBytes: int64(i+1) << 20}}
	}}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
		awaitRules(c)
		wantUsed := func(want znode.Usage) {
			t.Helper()
			c.Converge()
			for i, s := range c.States() {
				if q, _ := s.Quotas.Get(path("/q")); q.Used != want || s.Settings.QuotaBytes != 1<<20 || c.Fatal(i) != nil {
					t.Fatalf("%s has the quota %+v, the settings %+v and the fatal error %v, want the usage %+v, QuotaBytes of 1 MiB and no error", c.Name(i), q, s.Settings, c.Fatal(i), want)
				}
			}
		}
		mustPropose(t, c, 0, znode.SetQuotaOp(path("/q"), znode.QuotaLimits{Count: 201, Bytes: znode.Unlimited, Hard: true}))
		mustPropose(t, c, 0, znode.CreateOp(path("/q"), "", znode.Persistent))
		backup := c.Converge()
		c.Crash(2)
		for i := range 200 {
			mustPropose(t, c, i%2, znode.CreateOp(path(fmt.Sprint("/q/", i)), strings.Repeat("x", 100), znode.Persistent))
		}
		c.Crash(0)
		c.Start(0)
		c.Start(2)
		c.WaitReady()
		wantUsed(znode.Usage{Count: 201, Bytes: 20_000})
		if r, err := propose(t, c, 2, time.Minute, znode.CreateOp(path("/q/more"), "", znode.Persistent)); err != nil || r.Code != znode.QuotaExceeded {
			t.Errorf("a write beyond the quota returned %+v, %v, want QuotaExceeded", r, err)
		}

		huge := znode.NewMachine()
		for i := range 3 {
			huge.Apply(&znode.Txn{Ops: []znode.Op{znode.PutOp(path(fmt.Sprint("/", i)), strings.Repeat("x", znode.DefaultDataBytes))}})
		}
		if _, err := c.Node(1).Restore(context.Background(), huge.State(), true); !errors.Is(err, znode.ErrStateTooLarge) {
			t.Errorf("restoring an oversized backup returned %v, want ErrStateTooLarge", err)
		}
		wantUsed(znode.Usage{Count: 201, Bytes: 20_000})
		if _, err := c.Node(1).Restore(context.Background(), backup, true); err != nil {
			t.Fatalf("restoring a backup within the quota returned %v, want nil", err)
		}
		time.Sleep(5 * time.Second) // The members compare their digests.
		wantUsed(znode.Usage{Count: 1})
	})
}

// awaitDataConfig returns a cluster whose members read their Config.AwaitData from awaits when they start.
func awaitDataConfig(awaits []bool) raftfsmtest.Config {
	return raftfsmtest.Config{Members: len(awaits), DigestEvery: time.Second, Attach: func(i int) raftfsmtest.Attachment {
		return raftfsmtest.Attachment{AwaitData: awaits[i], Capacity: raftfsm.Capacity{QuotaBytes: 64 << 20}}
	}}
}

// wantAwaitsData checks the first state that each running member could serve.
func wantAwaitsData(t *testing.T, c *raftfsmtest.Cluster, want bool) {
	t.Helper()
	for i := range c.Len() {
		if n := c.Node(i); n != nil {
			state, err := n.Linearizable(t.Context())
			if err != nil {
				t.Fatalf("Linearizable() on %s = %v, want nil", c.Name(i), err)
			}
			if got := n.AwaitsData(state); got != want {
				t.Fatalf("AwaitsData() = %t on %s at version %d, want %t", got, c.Name(i), n.ClusterVersion(), want)
			}
		}
	}
}

// If any member of a new cluster is configured with AwaitData, AwaitsData is true on all members until a restore.
// Restarting all members without the setting does not end the wait, and restarting them with it after the restore does
// not bring the wait back.
func TestAwaitingDataIsAStateOfTheCluster(t *testing.T) {
	tier.Slow(t)
	for _, awaits := range [][]bool{{true}, {true, false, false}, {false, false, true}} {
		withCluster(t, awaitDataConfig(awaits), func(t *testing.T, c *raftfsmtest.Cluster) {
			t.Logf("the members start with AwaitData = %v", awaits)
			restartAll := func(await bool) {
				for i := range awaits {
					awaits[i] = await
					c.Crash(i)
				}
				for i := range awaits {
					c.Start(i)
				}
			}
			wantAwaitsData(t, c, true)
			awaitRules(c)
			restartAll(false)
			wantAwaitsData(t, c, true)
			time.Sleep(time.Minute)
			wantAwaitsData(t, c, true)
			if _, err := c.Node(0).Restore(t.Context(), znode.NewMachine().State(), false); err != nil {
				t.Fatalf("Restore() on the cluster that awaits data = %v, want nil", err)
			}
			wantAwaitsData(t, c, false)
			restartAll(true)
			time.Sleep(time.Minute)
			wantAwaitsData(t, c, false)
		})
	}
}

// A new cluster whose founders have AwaitInit awaits data until its first write, also across restarts.
// A cluster that began without the setting keeps serving although it has no data.
func TestOnlyANewClusterAwaitsInit(t *testing.T) {
	founder := raftfsmtest.Attachment{AwaitInit: true}
	for _, tt := range []struct {
		name               string
		first              []raftfsmtest.Attachment
		wantData, wantInit bool
	}{
		{"a sole founder", []raftfsmtest.Attachment{founder}, true, true},
		{"three founders", []raftfsmtest.Attachment{founder, founder, founder}, true, true},
		{"a restore", []raftfsmtest.Attachment{founder, founder, {AwaitInit: true, AwaitData: true}}, true, false},
		{"an import", []raftfsmtest.Attachment{founder, founder, {AwaitInit: true, AwaitImport: true}}, true, false},
		{"an existing member", make([]raftfsmtest.Attachment, 1), false, false},
		{"an existing cluster", make([]raftfsmtest.Attachment, 3), false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			restarted := false
			cfg := raftfsmtest.Config{Members: len(tt.first), Attach: func(i int) raftfsmtest.Attachment {
				a := tt.first[i]
				a.AwaitInit = a.AwaitInit || restarted
				a.Capacity = raftfsm.Capacity{QuotaBytes: 64 << 20}
				return a
			}}
			withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
				want := func(data, init bool) {
					t.Helper()
					wantAwaitsData(t, c, data)
					for i := range c.Len() {
						if got := c.Node(i).Status().AwaitsInit; got != init {
							t.Fatalf("AwaitsInit = %t on %s, want %t", got, c.Name(i), init)
						}
					}
				}
				want(tt.wantData, tt.wantInit)
				restarted = true
				for i := range c.Len() {
					c.Crash(i)
				}
				for i := range c.Len() {
					c.Start(i)
				}
				time.Sleep(time.Minute)
				want(tt.wantData, tt.wantInit)
				if _, err := c.Node(0).Propose(t.Context(), &znode.Txn{Ops: []znode.Op{znode.SetOp(znode.Root, "")}}); err != nil {
					t.Fatalf("Propose() = %v, want nil", err)
				}
				want(false, false)
			})
		})
	}
}

// A member that has dialed the others and was then removed is no evidence of an earlier cluster.
func TestANewClusterStillAwaitsInitAfterARemoval(t *testing.T) {
	founder := raftfsmtest.Attachment{AwaitInit: true, Capacity: raftfsm.Capacity{QuotaBytes: 64 << 20}}
	withCluster(t, raftfsmtest.Config{Attach: func(int) raftfsmtest.Attachment { return founder }}, func(t *testing.T, c *raftfsmtest.Cluster) {
		wantAwaitsData(t, c, true)
		c.Node(2).Reports(t.Context())
		c.Crash(2)
		time.Sleep(time.Minute)
		if err := c.Node(0).RemoveMember(t.Context(), c.Name(2)); err != nil {
			t.Fatalf("RemoveMember() = %v, want nil", err)
		}
		time.Sleep(time.Minute)
		if s := c.Node(0).Status(); !s.AwaitsInit || len(s.EarlierMembers) > 0 {
			t.Errorf("the status is %+v, want AwaitsInit without EarlierMembers", s)
		}
	})
}

// Three of five initial members run, and one of them is configured to wait for a restore (AwaitData). AwaitsData must
// be true on all three.
func TestAnIncompleteClusterAwaitsData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := raftfsmtest.NewStopped(t, awaitDataConfig([]bool{true, false, false, false, false}))
		for i := range 3 {
			c.Start(i)
		}
		wantAwaitsData(t, c, true)
	})
}

// AwaitData makes a new cluster wait for a restore. If a member of a cluster that has data restarts with that setting
// and an empty disk, AwaitsData stays false on all members.
func TestAwaitDataDoesNotAffectAClusterWithData(t *testing.T) {
	awaits := make([]bool, 3)
	withCluster(t, awaitDataConfig(awaits), func(t *testing.T, c *raftfsmtest.Cluster) {
		wantAwaitsData(t, c, false)
		mustPropose(t, c, 0, znode.CreateOp(path("/a"), "", znode.Persistent))
		awaits[1] = true
		c.Crash(1)
		c.Empty(1)
		c.Start(1)
		time.Sleep(time.Minute)
		wantAwaitsData(t, c, false)
	})
}

func TestAnEmptySingleMemberAwaitsDataAfterARestartOnlyOnRequest(t *testing.T) {
	for _, await := range []bool{false, true} {
		withCluster(t, awaitDataConfig([]bool{await}), func(t *testing.T, c *raftfsmtest.Cluster) {
			c.Restart(0)
			wantAwaitsData(t, c, await)
		})
	}
}

func TestALoneMemberWhoseSettingsNameOthersWaitsOnlyWhileItIsEmpty(t *testing.T) {
	namesOthers := true
	cfg := raftfsmtest.Config{Members: 1, Attach: func(int) raftfsmtest.Attachment {
		return raftfsmtest.Attachment{MeantForOthers: namesOthers, Capacity: raftfsm.Capacity{QuotaBytes: 64 << 20}}
	}}
	withCluster(t, cfg, func(t *testing.T, c *raftfsmtest.Cluster) {
		wantAwaitsData(t, c, true)
		if s := c.Node(0).Status(); !s.AloneByMistake || s.AwaitsInit || s.AloneWithData {
			t.Errorf("without data, the status is %+v, want only AloneByMistake", s)
		}
		time.Sleep(time.Minute) // The leader records its settings, which must not include this wait.
		namesOthers = false
		c.Restart(0)
		wantAwaitsData(t, c, false)

		write := &znode.Txn{Ops: []znode.Op{znode.SetOp(znode.Root, "")}}
		if _, err := c.Node(0).Propose(t.Context(), write); err != nil {
			t.Fatalf("Propose() = %v, want nil", err)
		}
		namesOthers = true
		c.Restart(0)
		wantAwaitsData(t, c, false)
		if s := c.Node(0).Status(); s.AloneByMistake || !s.AloneWithData {
			t.Errorf("with data, the status is %+v, want only AloneWithData", s)
		}
	})
}

func TestAClusterThatStartsWithoutOneMemberKeepsAHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := raftfsmtest.NewStopped(t, raftfsmtest.Config{Attach: func(int) raftfsmtest.Attachment {
			return raftfsmtest.Attachment{Capacity: raftfsm.Capacity{QuotaBytes: 64 << 20}}
		}})
		c.Start(0)
		c.Start(1)
		c.WaitReady()
		awaitSettings(t, c, znode.Settings{QuotaBytes: 64 << 20, HistoryBytes: 8 << 20, SurplusBytes: 1 << 20})
	})
}
