using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Protocol.Readiness;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Readiness;

/// <summary>Readiness and liveness of groups that have a data directory.</summary>
public sealed class StoredReadinessTests : IDisposable
{
    private static readonly GroupOptions Three = new() { Safety = Safety.Majority(3) };

    private static readonly RaftStatus WithoutVoters = new()
    {
        State = RaftState.Running,
        IsAuthorized = true,
        LastLogEntry = new LogCursor(new Term(1), new LogIndex(5)),
        QuorumStatus = new QuorumStatus(3, 2, 0, 0, true),
    };

    private readonly StoredWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(StorageProblem.Full, true), InlineData(StorageProblem.Failed, true)]
    [InlineData(StorageProblem.Damaged, false), InlineData(StorageProblem.OldCopy, false), InlineData(StorageProblem.NewerFormat, false)]
    public void Only_a_fault_that_a_restart_can_fix_fails_liveness(StorageProblem problem, bool needsRestart)
    {
        var facts = new GroupReadinessInputs(new RaftStatus { State = RaftState.Terminated }, TimeSpan.Zero)
        {
            Failure = new StorageException("/secret/path", problem, new IOException("/secret/path")),
        };
        var verdict = ReadinessRule.Evaluate(facts, new ReadinessContext(PeerCoverage.Complete, TimeSpan.Zero));
        Assert.Equal(needsRestart ? ComponentState.NeedsRestart : ComponentState.NotReady, verdict.State);
        Assert.DoesNotContain("secret", verdict.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void A_rollback_to_a_release_with_a_group_that_the_current_one_has_dropped_completes() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        foreach (var host in hosts)
            host.Node.Collections.Map<string, int>("stock", new() { Safety = Three.Safety });
        var groups = await _world.JoinAsync(hosts, Three);
        await _world.UntilCompleteAsync(groups);
        await groups[0].ExecuteAsync("kept");
        await _world.AssertLinesAsync(["kept"], groups);
        foreach (var group in groups)
            await group.DisposeAsync();

        for (var i = 0; i < hosts.Length; i++)
        {
            var node = hosts[i].Node;
            groups[i] = (await _world.JoinAsync([hosts[i]], Three))[0];
            await _world.World.UntilAsync(() => node.CheckReadiness().IsReady, 30, "the replica is ready");
            Assert.Equal(i == 0, node.CheckReadiness().ToString().Contains("is closed on its other voters", StringComparison.Ordinal));
        }

        await _world.AssertLinesAsync(["kept"], groups);
    });

    [Fact]
    public void A_rollback_continues_on_a_replica_that_has_briefly_followed_a_leader_without_a_quorum() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(4);
        foreach (var host in hosts)
            host.Node.Collections.Map<string, int>("stock", new() { Safety = Three.Safety });
        var groups = await _world.JoinAsync(hosts[..3], Three);
        await _world.UntilCompleteAsync(groups);
        await groups[0].ExecuteAsync("kept");
        foreach (var follower in groups.Where(static g => !g.IsLeader).ToArray())
            await follower.DisposeAsync();

        var returned = (await _world.JoinAsync([hosts[3]], Three))[0];
        await _world.World.UntilAsync(() => returned.IsOnline, 30, "the replica follows the last leader");
        await _world.World.UntilAsync(() => !returned.IsOnline && hosts[3].Node.CheckReadiness().IsReady, 30, "the replica is ready");
    });

    [Theory]
    [InlineData(5, 5, true, true), InlineData(4, 5, true, false), InlineData(10, 5, false, false), InlineData(60, 4, true, false)]
    public void A_quorum_of_an_outdated_voter_set_does_not_block_a_rollback(int seconds, int leaderlessSeconds, bool absentVotersAreRunning, bool isReady)
    {
        var core = new RaftStatus
        {
            State = RaftState.Running,
            IsAuthorized = true,
            LastLogEntry = new LogCursor(new Term(1), new LogIndex(5)),
            QuorumStatus = new QuorumStatus(3, 2, 2, 0, true),
        };
        var facts = new GroupReadinessInputs(core, TimeSpan.FromSeconds(seconds))
        {
            RequiresQuorum = true,
            AbsentVotersAreRunning = absentVotersAreRunning,
            TimeWithoutLeader = TimeSpan.FromSeconds(leaderlessSeconds),
        };
        var verdict = ReadinessRule.Evaluate(facts, new ReadinessContext(PeerCoverage.Complete, facts.Age) { HasMultiVoterQuorum = true });
        Assert.Equal(isReady ? ComponentState.AwaitingReplicas : ComponentState.NotReady, verdict.State);
    }

    [Theory]
    [InlineData(30, true, true), InlineData(29, true, false), InlineData(300, false, false)]
    public void A_killed_member_in_the_catalog_delays_a_rollback_by_a_bounded_time(int seconds, bool hasQuorum, bool isReady)
    {
        var facts = new GroupReadinessInputs(WithoutVoters, TimeSpan.FromSeconds(seconds)) { RequiresQuorum = true, IsClosedOnPeer = true, HasUnreachedMembers = true };
        var verdict = ReadinessRule.Evaluate(facts, new ReadinessContext(PeerCoverage.Complete, facts.Age) { HasMultiVoterQuorum = hasQuorum });
        Assert.Equal(isReady ? ComponentState.AwaitingReplicas : ComponentState.NotReady, verdict.State);
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_replica_that_awaits_closed_voters_stays_ready_while_they_restart(bool wasAwaitingVoters)
    {
        var facts = new GroupReadinessInputs(WithoutVoters, TimeSpan.FromMinutes(1)) { RequiresQuorum = true };
        var node = new ReadinessContext(PeerCoverage.Complete, facts.Age);
        var previous = ReadinessRule.Evaluate(facts with { IsClosedOnPeer = wasAwaitingVoters, IsNew = !wasAwaitingVoters }, node);
        Assert.Equal(ComponentState.AwaitingReplicas, previous.State);
        var verdict = ReadinessRule.Evaluate(facts with { PreviousResult = previous }, node);
        Assert.Equal(wasAwaitingVoters ? ComponentState.AwaitingReplicas : ComponentState.NotReady, verdict.State);
    }

    [Fact]
    public void A_replica_that_restarts_alone_with_its_data_is_not_ready() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        await _world.UntilCompleteAsync(await _world.JoinAsync(hosts, Three));
        await _world.CutPowerAsync(hosts);
        await _world.StartAsync(hosts[0]);
        await _world.JoinAsync([hosts[0]], Three);
        await Task.Delay(TimeSpan.FromMinutes(2), _world.World.Time);
        Assert.False(hosts[0].Node.CheckReadiness().IsReady);
    });
}
