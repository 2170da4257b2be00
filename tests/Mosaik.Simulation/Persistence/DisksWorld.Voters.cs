using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Persistence;

// The variant disks/voters: graceful stops, changes of the voter count, and zones, with the faults of the world in between.
internal sealed partial class DisksWorld
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(2);

    private readonly HashSet<string> _redirected = new(StringComparer.Ordinal);
    private int _fewestVoters;

    // The voter count that the settings ask for; it may only change while this differs from what is committed.
    private int _voters;
    private bool _isResizing;
    private bool _mustNotFail;

    public void RunVoterChanges()
    {
        var zones = _script.Pick(1, 2, 3, 3);
        _voters = Plan.Voters;
        foreach (var host in _hosts)
        {
            host.Zone = zones == 1 ? null : $"z{_script.NextBelow(zones)}";
            host.IsOff = host.OnlyJoins = host.Index >= Plan.Voters;
            Start(host);
        }

        Tick();
        SettleAndCheckVoters("after the bootstrap");
        for (var i = 0; i < Plan.Faults && !_hasReachedStepLimit; i++)
        {
            StartMore(_script.NextBelow(4));
            SettleAndCheckVoters("after a scale-up");
            _script.Pick<Action>(ScaleDown, ScaleDown, Resize, StopAmidFaults, Misconfigure)();
            SettleAndCheckVoters("after a change of voters");
        }
    }

    private Host[] Shuffled(Func<Host, bool> filter) => [.. _hosts.Where(filter).OrderBy(_ => _script.NextUInt64())];

    private void StartMore(int count)
    {
        foreach (var host in Shuffled(static host => host.IsOff).Take(count))
        {
            (host.IsOff, host.DesiredVoters) = (false, _voters);
            Start(host);
        }
    }

    /// <summary>Stops random members at about the same time, down to the voter count. No call may fail.</summary>
    private void ScaleDown()
    {
        var stopping = Shuffled(static host => !host.IsOff)[_voters..];
        (_hasClients, _mustNotFail) = (true, true);
        for (var i = 0; i < 150; i++)
            Later(600, Call);
        foreach (var host in stopping)
        {
            host.IsOff = true;
            Later(_script.Pick(1, 50, 200), () => StopGracefully(host));
        }

        if (!Until(() => stopping.All(static host => host.Process is null), 3) && !_hasReachedStepLimit)
            throw new InvariantViolationException("graceful stops keep the quorum", "a member has waited for its timeout");
        RunFor(TimeSpan.FromSeconds(3));
        _mustNotFail = false;
    }

    /// <summary>All members get another voter count, one by one or together, with or without a fault.</summary>
    private void Resize()
    {
        (_voters, _isResizing, _hasClients) = (_script.Pick(1, 3, 3, 5), true, true);
        _fewestVoters = Math.Min(_fewestVoters, _voters);
        StartMore(Math.Max(0, _voters - Running.Count()));
        var isRolling = _script.NextBelow(2) == 0;
        foreach (var host in Shuffled(static host => !host.IsOff))
        {
            host.DesiredVoters = _voters;
            StopGracefully(host, startsAgain: true);
            if (isRolling)
                RunFor(Milliseconds(_script, 4000));
        }

        if (_script.NextBelow(2) == 0)
            StopAmidFaults();
        Require(() => Running.Any() && Running.All(p => !p.IsStopping && p.Core.Status.TargetVoterCount == _voters), "the voter count follows the settings");
        SettleAndCheckVoters("after a change of the voter count");
        _isResizing = false;
    }

    private void StopAmidFaults()
    {
        (_isCalm, _hasClients) = (false, true);
        foreach (var host in Shuffled(host => !host.IsOff && _script.NextBelow(2) == 0))
            Later(3000, () => StopGracefully(host, startsAgain: true));
        for (var i = 0; i < 300; i++)
            Later(4000, Call);
        InjectFault();
        RunFor(TimeSpan.FromSeconds(12));
    }

    /// <summary>One member wants a larger count, or all but one want a smaller count. The size must not change.</summary>
    private void Misconfigure()
    {
        var running = Shuffled(static host => !host.IsOff);
        if (running.Length < 3)
            return;
        var (wrong, count) = _voters > 1 && _script.NextBelow(2) == 0 ? (running[1..], 1) : (running[..1], _voters + 1);
        foreach (var desired in (int[])[count, _voters])
        {
            foreach (var host in wrong)
            {
                host.DesiredVoters = desired;
                StopGracefully(host, startsAgain: true);
                RunFor(TimeSpan.FromSeconds(2));
                SettleAndCheckVoters("after a restart with another setting");
            }
        }
    }

    private void SettleAndCheckVoters(string when)
    {
        Settle(when);
        if (_hasReachedStepLimit)
            return;
        var leader = Running.Single(static p => p.Core.Role == RaftRole.Leader);
        if (leader.Machine.State.FirstOrDefault(_redirected.Contains) is { } twice)
            throw new InvariantViolationException("redirected calls are not in the log", $"{twice} was committed");
        var voters = Running.Where(static p => p.Core.IsCommittedVoter).ToLookup(static p => p.Host.Zone);
        var most = voters.Max(static zone => zone.Count());
        if (Running.FirstOrDefault(p => !p.Core.IsCommittedVoter && voters[p.Host.Zone].Count() + 1 < most) is { } standby)
            throw new InvariantViolationException("voters are spread over zones", $"{standby} does not vote {when}");
    }

    private void CheckHandovers(Process process)
    {
        foreach (var done in process.Effects.CommandCompletions)
        {
            if (done.Failure == CommandFailure.Redirected)
                _redirected.Add((string)done.Token);
            else if (_mustNotFail && !done.IsSuccess)
                throw new InvariantViolationException("graceful stops fail no call", $"{process}: {done}");
        }

        if (_mustNotFail && process.Effects.QueryCompletions.Exists(static q => q.Outcome == QueryOutcome.Offline))
            throw new InvariantViolationException("graceful stops fail no call", $"{process}: a query fails");
        if (!_isResizing && process.Core.Role == RaftRole.Leader
            && process.Effects.Events.Exists(e => e is RaftEvent.Resized { TargetSize: var n } && n != _voters))
            throw new InvariantViolationException("one wrong setting changes nothing", $"{process} has resized the group");
    }

    /// <summary>The steps of the driver: drain, hand the vote over, hand the leadership over, depart.</summary>
    private void StopGracefully(Host host, bool startsAgain = false)
    {
        if (host.Process is not { IsStopping: false } process)
            return;
        var core = process.Core;
        process.IsStopping = true;
        Loop.Faults.Count(FaultKind.Retirement);
        When(process, () => core.PendingCount == 0, 0.5, () =>
        {
            process.Post(() => core.BeginLeaving(Loop.Now, process.Effects));
            When(process, () => core.Departure == DeparturePhase.Final, 4, () => process.Post(() =>
            {
                core.FinishLeaving(Loop.Now, process.Effects);
                var hasSuccessor = core.TransferLeadership(Loop.Now, process.Effects);
                When(process, () => !hasSuccessor || core.Status is { IsLeader: false, Leader: not null } or { QuorumStatus.LacksQuorum: true }, 1, Depart);
            }));
        });

        void Depart()
        {
            foreach (var wire in process.Bonds.Values)
            {
                Loop.Schedule(wire.BusyUntil > Loop.Now ? wire.BusyUntil : Loop.Now, () => wire.To.Post(() =>
                {
                    if (wire.To.Bonds.Remove(wire.Number))
                        wire.To.Core.OnBondDown(host.Peer, hasDeparted: true, Loop.Now, wire.To.Effects);
                }));
            }

            Stop(host, losesPower: false);
            if (startsAgain)
                Later(1500, () => Start(host));
        }
    }

    /// <summary>Runs <paramref name="next"/> when the condition holds and no effects are waiting for the disk, or after the timeout.</summary>
    private void When(Process process, Func<bool> condition, double seconds, Action next)
    {
        var end = Loop.Now + TimeSpan.FromSeconds(seconds);
        Loop.Schedule(Loop.Now + PollInterval, Poll);

        void Poll()
        {
            if (!process.IsAlive)
                return;
            if (Loop.Now >= end || (!process.IsHeld && condition()))
                next();
            else
                Loop.Schedule(Loop.Now + PollInterval, Poll);
        }
    }
}
