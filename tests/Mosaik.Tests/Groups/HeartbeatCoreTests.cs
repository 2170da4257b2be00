using Mosaik.Groups;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups;

/// <summary>When a bond sends a ping, and when it times out.</summary>
public sealed class HeartbeatCoreTests
{
    private static readonly TimeSpan Start = TimeSpan.FromSeconds(1);

    [Fact]
    public void The_first_tick_is_immediate_and_pings()
    {
        var core = Core();
        Assert.Equal(Start, core.NextTickAt);
        Assert.Equal(HeartbeatCore.Action.Ping, core.Tick(Start, Start, Start, isSendQueueEmpty: true));
        Assert.InRange(core.NextTickAt - Start, TimeSpan.FromMilliseconds(351), TimeSpan.FromMilliseconds(500));
    }

    [Fact]
    public void Queued_data_replaces_a_ping() =>
        Assert.Equal(HeartbeatCore.Action.None, Core().Tick(Start, Start, Start, isSendQueueEmpty: false));

    [Fact]
    public void Raft_heartbeats_replace_pings_while_they_arrive_and_are_answered()
    {
        var (answered, unanswered) = (Core(), Core());
        var receivedAt = Start + TimeSpan.FromSeconds(1);
        Assert.Equal(HeartbeatCore.Action.None, answered.Tick(receivedAt + TimeSpan.FromMilliseconds(499), receivedAt, receivedAt, isSendQueueEmpty: true, hasRaftTraffic: true));
        Assert.Equal(HeartbeatCore.Action.Ping, answered.Tick(answered.NextTickAt, receivedAt, receivedAt, isSendQueueEmpty: true, hasRaftTraffic: true));
        Assert.Equal(HeartbeatCore.Action.Ping, unanswered.Tick(receivedAt, receivedAt, Start, isSendQueueEmpty: true, hasRaftTraffic: true));
    }

    [Fact]
    public void A_silent_peer_times_out_after_3_9_to_5_5_seconds()
    {
        for (ulong seed = 0; seed < 100; seed++)
        {
            var core = Core(seed: seed);
            var now = Start;
            while (core.Tick(now, Start, now, isSendQueueEmpty: true) != HeartbeatCore.Action.Disconnect)
                now = core.NextTickAt;
            Assert.InRange((now - Start).TotalSeconds, 3.85, 5.5);
        }
    }

    [Fact]
    public void Received_data_resets_the_missed_count()
    {
        var core = Core(new ConsensusOptions { HeartbeatJitter = TimeSpan.Zero });
        var (now, receivedAt) = (Start, Start);
        for (var i = 0; i < 9; i++)
        {
            core.Tick(now, receivedAt, now, isSendQueueEmpty: true);
            now = core.NextTickAt;
        }

        Assert.True(core.MissedCount > 0);
        receivedAt = now;
        Assert.Equal(HeartbeatCore.Action.None, core.Tick(now, receivedAt, now, isSendQueueEmpty: true));
        Assert.Equal(0u, core.MissedCount);
        Assert.Equal(receivedAt + TimeSpan.FromMilliseconds(500), core.NextTickAt);
    }

    [Fact]
    public void A_late_tick_does_not_cause_a_burst_of_ticks()
    {
        var core = Core(new ConsensusOptions { HeartbeatJitter = TimeSpan.Zero });
        core.Tick(Start, Start, Start, isSendQueueEmpty: true);
        var late = Start + TimeSpan.FromSeconds(30);
        Assert.Equal(HeartbeatCore.Action.Ping, core.Tick(late, Start, late, isSendQueueEmpty: true));
        Assert.Equal(1u, core.MissedCount);
        Assert.Equal(late + TimeSpan.FromMilliseconds(500), core.NextTickAt);
        Assert.Equal(HeartbeatCore.Action.None, core.Tick(late, Start, late, isSendQueueEmpty: true));
    }

    /// <summary>
    /// While a large message arrives, the receiver has nothing to respond to. It must still send pings, or the sender would time out.
    /// </summary>
    [Fact]
    public void A_member_that_only_receives_pings_once_per_interval()
    {
        var core = Core();
        var sent = Start;
        core.Tick(Start, Start, sent, isSendQueueEmpty: true);
        for (var now = Start; now < Start + TimeSpan.FromSeconds(20); now += TimeSpan.FromMilliseconds(10))
        {
            if (now >= core.NextTickAt && core.Tick(now, now, sent, isSendQueueEmpty: true) == HeartbeatCore.Action.Ping)
                sent = now;
            Assert.InRange((now - sent).TotalMilliseconds, 0, 1000);
        }
    }

    private static HeartbeatCore Core(ConsensusOptions? options = null, ulong seed = 1) =>
        new(options ?? new ConsensusOptions(), new SimulationRandom(seed), Start);
}
