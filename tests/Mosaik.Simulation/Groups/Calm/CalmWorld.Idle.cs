namespace Mosaik.Simulation.Groups.Calm;

// Checks of idle (quiescent) groups.
internal sealed partial class CalmWorld
{
    private static readonly TimeSpan ElectionTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PreVoteTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Heartbeat = TimeSpan.FromMilliseconds(500);

    /// <summary>Checks that idle nodes send only one heartbeat (pulse) per connection and direction, regardless of the number of maps.</summary>
    private async Task CheckIdleTrafficAsync()
    {
        const int Beats = 6;
        var (leaders, pulses) = (Leaders(), Beats * _nodes.Count * (_nodes.Count - 1));

        // Retry, because discovery occasionally sends messages too.
        for (var round = 0; Violation is null; round++)
        {
            var before = Transports.SentMessages;
            await DelayAsync(Heartbeat * Beats);
            if (Transports.SentMessages - before <= pulses)
                break;
            if (round == 20)
                Fail("rest", $"{Transports.SentMessages - before} messages are sent where {pulses} pulses would do. {Describe()}");
        }

        // Sides that bootstrapped separately may merge only now, which changes a leader.
        if (_plan.Obstacle == Obstacle.None && !Leaders().SequenceEqual(leaders))
            Fail("rest", $"a leader has changed while nothing happened. {Describe()}");
    }

    /// <summary>Writes as the group becomes idle, or while it is idle. The writes must not be slower or change a leader.</summary>
    private async Task WriteRarelyAsync()
    {
        await ConvergeAsync();
        var leaders = Leaders();
        for (var i = 0; i < 8 && Violation is null; i++)
        {
            await DelayAsync(_random.NextBelow(2) == 0 ? Heartbeat + (Hops(4) * (_random.NextDouble() - 0.5)) : Heartbeat * 6 * _random.NextDouble());
            var (node, begun) = (_nodes[_random.NextBelow(_nodes.Count)], Now);
            if (!await TryWriteAsync(node, _random.NextBelow(_plan.Maps)) || Now - begun > Hops(6) || !Leaders().SequenceEqual(leaders))
                Fail("rest", $"a write of {node} has failed, has taken {Now - begun}, or has changed a leader. {Describe()}");
        }
    }

    /// <summary>Checks that the failure of an idle leader is detected as quickly as that of a leader that sends heartbeats.</summary>
    private async Task FailLeaderAsync()
    {
        await DelayAsync(Heartbeat * (3 + (4 * _random.NextDouble())));
        var leader = Leaders()[0];
        CalmNode[] others = [.. _nodes.Where(n => n != leader)];
        Record(leader.Index, _plan.Trouble.ToString());
        var begun = Now;
        if (_plan.Trouble == Trouble.Restart)
        {
            await RestartAsync(leader);
            return;
        }

        Faults.Count(_plan.Trouble switch { Trouble.Crash => FaultKind.Crash, Trouble.Mute => FaultKind.OneWay, _ => FaultKind.Partition });
        foreach (var other in others)
        {
            Transports.Links.Block(leader.Host, other.Host);
            if (_plan.Trouble != Trouble.Mute)
                Transports.Links.Block(other.Host, leader.Host);
        }

        // Separate the followers, or the muted leader would learn of a successor before it detects the lost quorum itself.
        var apart = _plan.Trouble == Trouble.Mute && _plan.Voters > 1 ? others.SelectMany(_ => others, static (a, b) => (a, b)).ToList() : [];
        apart.RemoveAll(static pair => pair.a == pair.b);
        apart.ForEach(pair => Transports.Links.Block(pair.a.Host, pair.b.Host));
        if (_plan.Trouble == Trouble.Crash)
        {
            Transports.Crash(leader.Host);
            leader.Network.Abort();
            _nodes.Remove(leader);
        }

        // With pre-vote, an election may start after the shorter default timeout.
        await DelayAsync(PreVoteTimeout - Heartbeat - Hops(1));
        if (others.Any(n => !n.IsOnline(0)))
            Fail("rest", $"{leader} is missed after {Now - begun}. {Describe()}");

        // The followers report that they do not hear the leader within 1.5 heartbeats, and their previous report covers one more.
        await DelayAsync((3.5 * Heartbeat) + Hops(3));
        if (_plan.Voters > 1 && _plan.Trouble != Trouble.Crash && leader.Leads(0))
            Fail("rest", $"{leader} leads without a majority after {Now - begun}. {Describe()}");
        await DelayAsync(ElectionTimeout - PreVoteTimeout - (1.5 * Heartbeat));
        if (others.All(n => n.LeaderOf(0) == leader.Network.Local.Id))
            Fail("rest", $"nobody misses {leader} after {Now - begun}. {Describe()}");
        apart.ForEach(pair => Transports.Links.Unblock(pair.a.Host, pair.b.Host));
        await UntilAsync(() => others.Any(n => n.Leads(0)) && others.All(n => n.IsOnline(0)), 60, "convergence", "another one leads");
        await TryWriteAsync(others[0], 0);
        if (_plan.Trouble == Trouble.Crash)
            await StopAsync(leader);
        Transports.Links.Heal();
        await ConvergeAsync();
    }

    /// <summary>
    /// Checks that a restarted member is not online before it has the data, because a rolling restart then stops the next member.
    /// </summary>
    private async Task RestartAsync(CalmNode old)
    {
        Faults.Count(FaultKind.Restart);
        await StopAsync(old);
        var node = await OpenAsync(old.Index);
        while (Now < node.StartedAt + NormalBootstrapTime && Violation is null)
        {
            if (Maps.All(node.IsOnline) && IsMissingWrites(node))
                Fail("no-guess", $"{node} has begun anew at the age of {Now - node.StartedAt}, though others know it. {Describe()}");
            await DelayAsync(TimeSpan.FromMilliseconds(20));
        }

        await ConvergeAsync();
    }
}
