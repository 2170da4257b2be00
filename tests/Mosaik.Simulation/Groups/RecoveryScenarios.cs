using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

/// <summary>
/// Timing checks that run after all faults have healed: a restarted process is admitted before its old bonds time out, a crash is detected
/// in time, and a member that fails or leaves is disconnected promptly.
/// </summary>
internal sealed class RecoveryScenarios(GroupsWorld world)
{
    /// <summary>Allows for a long log, fetched in small batches over a slow link.</summary>
    private const double CatchUpSeconds = 60;

    /// <summary>A failed dial is retried within this time.</summary>
    private static readonly TimeSpan RedialWindow = TimeSpan.FromSeconds(1.5);

    private readonly SimulationRandom _random = world.RandomOf("encore");

    private double Latency => world.Plan.MaxLatency.TotalSeconds;

    /// <summary>Allows for the dial delay of the member with the greater id, discovery, and two handshakes.</summary>
    private double BondSeconds => 0.35 + (12 * Latency);

    public async Task RunAsync()
    {
        var any = world.Groups[_random.NextBelow(world.Groups.Count)];
        if (world.Groups[0].Plan.HasTickets && world.Groups[0].Members.Any())
            await new TicketExpiryScenario(world, _random).RunAsync(world.Groups[0]);
        else if (_random.NextBelow(3) == 0)
            await new BondReconnectScenario(world, _random).RunAsync(any);
        if (_random.NextBelow(3) == 0)
            await FailAsync(any);

        // Choose a node that leads no group and that no group needs for its quorum.
        var node = world.Nodes.FirstOrDefault(n => world.Groups.All(g =>
            g.MemberOf(n) is null or { Handle.IsLeader: false } && (!g.Plan.IsVoter(n.Index) || g.Plan.FailureBudget > 0)));
        if (node is not null)
            await ReplaceAsync(node);
        foreach (var group in world.Groups)
        {
            if (group.Members.LastOrDefault() is { } member)
                await LeaveGracefullyAsync(group, member);
        }
    }

    // A plain (Rust-compatible) member has no incarnation, so its restart is not recognized. The old bond must time out first, and the next
    // dial may come 5 s later.
    private double PlainRestartSeconds => world.Groups.Where(static g => g.Plan.IsMixed)
        .Select(static g => g.Plan.LongestSilence.TotalSeconds + 6).DefaultIfEmpty(0).Max();

    private async Task ReplaceAsync(GroupNode node)
    {
        // Either crash and keep the identity key, or leave gracefully and return with a new key.
        var isCrash = node.Index % 2 == 0;
        var id = node.Id;
        var at = world.Now;
        SimulatedGroup[] groups = [.. world.Groups.Where(g => g.MemberOf(node) is not null)];
        if (!isCrash && _random.NextBelow(2) == 0)
            await Task.WhenAll(groups.Select(node.LeaveAsync));
        await node.StopAsync(isCrash);
        if (isCrash && _random.NextBelow(2) == 0)
            await Task.WhenAll(groups.SelectMany(g => g.Members.Select(m => CheckCrashDetectionAsync(m, id, at, node.ClockRate))));
        await node.StartAsync(hasNewKey: !isCrash);
        await world.SyncWithAllAsync(node);
        await world.UntilAsync(
            () => world.Groups.All(static group => group.HasAllBonds()), BondSeconds + PlainRestartSeconds,
            "quick-restart", $"the new process of n{node.Index} has the bonds of the old one");
        await world.UntilAsync(
            world.HasOneConnectionPerBond, 0.05 + (3 * Latency), "one-bond", "there is one connection per bond");
        await world.UntilAsync(
            () => world.Groups.All(static group => group.IsOnline()), CatchUpSeconds, "catch-up-ends",
            $"the new process of n{node.Index} has caught up");
        foreach (var group in world.Groups)
        {
            await world.UntilAsync(
                group.HasConverged, (8 * group.Plan.Heartbeat.TotalSeconds) + (20 * Latency), "catch-up-ends",
                $"the new process of n{node.Index} has the place of the old one in {group}");
            group.CheckVoters();
        }
    }

    /// <summary>
    /// Checks that a member drops a crashed peer after the configured number of missed heartbeats. The peer's last message was in flight at
    /// the crash, or arrived up to one interval earlier.
    /// </summary>
    private async Task CheckCrashDetectionAsync(Membership member, PeerId silent, TimeSpan at, double rate)
    {
        var plan = member.Group.Plan;
        var longest = (plan.LongestSilence / member.Node.ClockRate).TotalSeconds + Latency + 0.15;
        var shortest = (plan.ShortestSilence / member.Node.ClockRate).TotalSeconds - (plan.Heartbeat / rate).TotalSeconds;
        await world.UntilAsync(
            () => !member.Handle.Bonds.Contains(silent), (at - world.Now).TotalSeconds + longest, "one-bond",
            $"{member} gives up {world.NameOf(silent)}, which crashed at {at}");
        if (member.BondMonitor.LastCloseWith(silent) is { } end
            && (end.Code != CloseCode.Timeout || (end.At - at).TotalSeconds < shortest))
            world.Fail("one-bond", $"{member} gives up {world.NameOf(silent)}, which crashed at {at}, with {end}");
    }

    /// <summary>Makes one member's state machine throw. The others must drop the member, and it must be able to rejoin.</summary>
    private async Task FailAsync(SimulatedGroup group)
    {
        if (group.Members.LastOrDefault(m => group.TryLose(m.Node)) is not { } member)
            return;
        member.ScheduleFailure();
        var latest = world.Now + TimeSpan.FromSeconds(5);
        while (!member.IsBroken)
        {
            if (world.Now > latest)
                world.Fail("progress", $"{member} does not apply what it was given");
            await member.CallAsync(); // retried in case the leader stepped down when bonds broke earlier
            await world.DelayAsync(TimeSpan.FromSeconds(1));
        }

        await world.UntilAsync(
            () => group.Members.All(other => !other.Handle.Bonds.Contains(member.Node.Id)), 2 * Latency, "one-bond",
            $"nobody keeps a bond with {member}, which has failed");
        await member.Node.RejoinAsync(group);
        await world.SyncWithAllAsync(member.Node);
        await world.UntilAsync(
            group.HasAllBonds, BondSeconds + PlainRestartSeconds, "quick-restart", $"n{member.Node.Index} has joined {group} again");
        await world.UntilAsync(group.HasConverged, CatchUpSeconds, "catch-up-ends", $"n{member.Node.Index} takes part in {group} again");
    }

    private async Task LeaveGracefullyAsync(SimulatedGroup group, Membership member)
    {
        var id = member.Handle.Id;

        // A leader transfers leadership once its whole log is committed, and waits only briefly for that. Plain members do not support the
        // transfer.
        var hasSuccessor = member.Handle.IsLeader && !world.Plan.HasNarrowStreams && !group.Plan.IsMixed
            && (!group.Plan.IsMajority || group.Plan.FailureBudget > 0)
            && group.Members.Any(m => m != member && !group.Plan.Preferences[m.Node.Index].IsObserver);
        await member.Node.LeaveAsync(group);

        // The limit is shorter than any election timeout.
        if (hasSuccessor)
        {
            await world.UntilAsync(
                () => group.Members.Any(static other => other.Handle.IsLeader), 0.05 + (4 * Latency), "one-leader",
                $"somebody leads {group} when {member} has left, which did before");
        }

        await world.UntilAsync(
            () => group.Members.All(other => !other.Handle.Bonds.Contains(member.Node.Id)),
            2 * Latency, "one-bond", $"nobody keeps a bond with {member}, which has left");

        // Sync explicitly, because a process that has just restarted may have no gossip neighbors yet.
        await world.SyncWithAllAsync(member.Node);
        if (world.Nodes.Any(n => n.Network!.Discovery.Catalog.GetKnown(member.Node.Id)?.Groups.Contains(id) == true))
            world.Fail("DI-1", $"{member} has left, has told everybody, and is still listed");
        // Members may have advertised the departed peer to each other until now. Allow one more dial, which shows that it has left.
        await world.DelayAsync(TimeSpan.FromSeconds(BondSeconds));
        var known = world.Now;
        await world.DelayAsync(RedialWindow);
        if (member.Node.DialledAt > known)
            world.Fail("one-bond", $"{member} has left, everybody knows it, and it is dialled");
    }
}
