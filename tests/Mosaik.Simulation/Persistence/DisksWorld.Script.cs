using Mosaik.Groups.Protocol.Raft;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Persistence;

// The default scenario: its faults and its expected outcomes.
internal sealed partial class DisksWorld
{
    private const int TimeoutSeconds = 90;

    private bool _hasReachedStepLimit;

    /// <summary>Whether a disk may be lost: every member has persisted the complete voter set, and has no uncommitted entry.</summary>
    private bool CanSpareOne => Plan.Voters > 2 && IsAtRest && Running.All(static p => p.IsSettled);

    private bool IsAtRest => _hosts.All(static host => host.IsOff || host.Process is { Core.IsVoterSetComplete: true })
        && Running.Count(static p => p.Core.Role == RaftRole.Leader) == 1
        && Running.Select(static p => (p.Core.Committed, p.Core.Term)).Distinct().Count() == 1

        // Under Available, a new leader appends no entry, so a follower keeps entries beyond the leader's log until the next command.
        && Running.All(p => p.Core.Committed == p.Core.LogPosition || (!Plan.IsMajority && p.Core.Role != RaftRole.Leader));

    public void Run()
    {
        Tick();
        Bootstrap();
        for (var i = 0; i < Plan.Faults; i++)
        {
            InjectFault();
            RunFor(Milliseconds(_script, 4000));
        }

        Settle("after the faults");
        if (Plan.IsMajority)
            LoseDisk();
        else if (Plan.Nodes > 1)
            LeaveOneBehind();
        else
            RestartAll();
    }

    /// <summary>Starts the members at random times, and changes partitions in the middle of the bootstrap elections.</summary>
    private void Bootstrap()
    {
        foreach (var host in _hosts)
            Later(1500, () => Start(host));
        for (var changes = Plan.Nodes > Plan.Voters && Plan.IsMajority ? _script.NextBelow(5) : 0; changes > 0; changes--)
        {
            Partition();
            Until(() => Running.Any(static p => p.Core.Role == RaftRole.Leader && p.Core.Committed.Index.IsZero), 6);
            if (_script.NextBelow(2) == 0 && Running.FirstOrDefault(static p => p.Core.Role == RaftRole.Leader) is { } firstLeader)
                PartitionVoters(firstLeader);
            else
                RunFor(Milliseconds(_script, 2 * Plan.SlowestFlush));
        }

        Heal();
        RunFor(Milliseconds(_script, 8000));
    }

    /// <summary>
    /// Partitions the first leader with a bare majority of its voters. The other side may be large enough to bootstrap a second group.
    /// </summary>
    private void PartitionVoters(Process firstLeader)
    {
        var kept = firstLeader.Core.CurrentVoters.Where(m => m != firstLeader.Member).Take(Plan.Voters / 2).Append(firstLeader.Member).ToArray();
        foreach (var host in _hosts)
            host.Side = kept.Any(m => m.PeerId == host.Peer) ? 0 : 1;
        foreach (var other in Running.Where(static p => p.Host.Side == 1).ToArray())
            Unbond(firstLeader, other);
        RunFor(Milliseconds(_script, 10_000));
    }

    private void InjectFault()
    {
        var host = _hosts[_script.NextBelow(_hosts.Length)];
        switch (_script.NextBelow(9))
        {
            case 0:
                Bounce(host);
                break;
            case 1 or 2:
                foreach (var each in _hosts)
                    Bounce(each);
                break;
            case 3:
                host.Disk.OperationsLeft = 1 + _script.NextBelow(30);
                break;
            case 4:
                Loop.Faults.Count(FaultKind.FailedFlush);
                host.Disk.FailsNextFlush = true;
                break;
            case 5:
                Loop.Faults.Count(FaultKind.QueueFull);
                host.Disk.Capacity = host.Disk.Used + _script.NextBelow(8 * JournalBlock.Size);
                break;
            case 6:
                // Restart members in the middle of an election, so quickly that they return before it is over.
                foreach (var leader in Running.Where(static p => p.Core.Role == RaftRole.Leader).ToArray())
                    Bounce(leader.Host);
                Until(() => Running.Any(static p => p.Core.Role == RaftRole.Candidate), 6);
                RunFor(Milliseconds(_script, Plan.SlowestFlush + 20));
                foreach (var each in _hosts.Where(_ => _script.NextBelow(2) == 0))
                    Bounce(each, 100);
                break;
            default:
                Partition();
                RunFor(Milliseconds(_script, 8000));
                Heal();
                break;
        }
    }

    private void Bounce(Host host, int maxMilliseconds = 5000)
    {
        Stop(host, losesPower: _script.NextBelow(2) == 0);
        Later(maxMilliseconds, () => Start(host));
    }

    private void Partition()
    {
        Loop.Faults.Count(FaultKind.Partition);
        foreach (var host in _hosts)
            host.Side = _script.NextBelow(2);
    }

    private void Heal()
    {
        foreach (var host in _hosts)
            host.Side = 0;
    }

    /// <summary>Under <c>Majority</c>: one disk is lost, corrupted or restored from a stale copy, or all disks but one are lost.</summary>
    private void LoseDisk()
    {
        var host = _hosts[_script.NextBelow(_hosts.Length)];
        var copy = host.Copy();
        Write();
        var way = CanSpareOne ? _script.NextBelow(5) : -1;
        if (way is >= 0 and < 4)
            Stop(host, losesPower: true);
        if (way == 0)
            host.Wipe();
        if (way == 1)
            Damage(host);
        if (way == 2)
            RestoreStaleCopy(host, copy);
        if (way == 3)
            Recover(host);
        RestartAll();
    }

    private void Damage(Host host)
    {
        if (_script.NextBelow(3) == 0)
        {
            Loop.Faults.Count(FaultKind.Loss);
            string[] files = [.. host.Disk.Root.ListFiles().Where(static name => name.EndsWith(".log", StringComparison.Ordinal))];
            host.Disk.Root.Delete(files[_script.NextBelow(files.Length)]);
            host.Disk.Root.FlushDirectory();
            host.IsDamaged = true;
            return;
        }

        Loop.Faults.Count(FaultKind.BitFlip);
        host.IsDamaged = host.Disk.Flip(static (name, _) => name != "group") is not null;
    }

    /// <summary>A stale copy must be detected even if all members have restarted.</summary>
    private void RestoreStaleCopy(Host host, Disks.FakeDisk copy)
    {
        Loop.Faults.Count(FaultKind.Repeat);
        foreach (var other in _hosts)
            Stop(other, losesPower: true);
        (host.Disk, host.IsCopy) = (copy, true);
        foreach (var other in _hosts)
            Start(other);
        if (!Until(() => host.Process is null, 10))
            throw new InvariantViolationException("an old copy is refused", $"n{host.Index} runs");
        host.Wipe();
    }

    private void Recover(Host survivor)
    {
        Loop.Faults.Count(FaultKind.Retirement);
        foreach (var other in _hosts.Where(p => p != survivor))
        {
            Stop(other, losesPower: true);
            other.Wipe();
        }

        var opened = Open(survivor);
        GroupDirectory.Recover(opened, survivor.Peer);
        opened.Files.Dispose();

        // Start the members one by one. Enough empty members would bootstrap a separate group, as always when a majority of disks is lost.
        Start(survivor);
        foreach (var other in _hosts)
        {
            Start(other);
            Until(() => other.Process?.Core.IsOnline == true, TimeoutSeconds);
        }

        Settle("after a recovery");
    }

    /// <summary>Under <c>Available</c>: the member with the stalest disk starts long before the others, and must not cause a rollback.</summary>
    private void LeaveOneBehind()
    {
        var stale = _hosts[_script.NextBelow(_hosts.Length)];
        Write(); // a member without entries would be like a new member
        Stop(stale, losesPower: true);
        _hasClients = true;
        RunFor(TimeSpan.FromSeconds(10));
        _hasClients = false;
        RunFor(TimeSpan.FromSeconds(4));
        var before = Running.First().Machine.State.ToArray();
        foreach (var host in _hosts)
            Stop(host, losesPower: true);
        _hasClients = true;
        Start(stale);
        RunFor(TimeSpan.FromSeconds(10));
        foreach (var host in _hosts)
            Start(host);
        Settle("after a restart barrier");
        RequireKept(before);
    }

    private void RestartAll()
    {
        var before = Running.FirstOrDefault()?.Machine.State.ToArray() ?? [];
        foreach (var host in _hosts)
            Bounce(host);
        RunFor(TimeSpan.FromSeconds(5));
        Write();
        RequireKept(before);
    }

    private void RequireKept(string[] before)
    {
        if (Running.FirstOrDefault(p => !p.Machine.State.Take(before.Length).SequenceEqual(before)) is { } loser)
            throw new InvariantViolationException("what was at rest stays", $"{loser} lacks some of {before.Length} commands");
    }

    /// <summary>Runs clients until more commands are committed.</summary>
    private void Write()
    {
        var before = Running.Select(static p => p.Machine.State.Count).DefaultIfEmpty().Max();
        _hasClients = true;
        Require(() => Running.Any(p => p.Machine.State.Count > before + 3), "commands are committed");
        Settle("after more commands");
    }

    /// <summary>Stops faults and calls, and waits until all members have converged and flushed their journals.</summary>
    private void Settle(string when)
    {
        (_isCalm, _hasClients) = (true, false);
        foreach (var host in _hosts)
            (host.Disk.OperationsLeft, host.Disk.FailsNextFlush, host.Disk.Capacity) = (int.MaxValue, false, long.MaxValue);
        Require(() => IsAtRest && Running.All(static p => p.IsSettled), $"all are at rest {when}");
        RunFor(TimeSpan.FromSeconds(3));
        Require(() => IsAtRest && Running.All(static p => p.IsSettled), $"all stay at rest {when}");
        if (_hasReachedStepLimit)
            return;
        if (Running.Select(static p => string.Join(',', p.Machine.State)).Distinct(StringComparer.Ordinal).Count() > 1)
            throw new InvariantViolationException("what is committed stays", $"states differ {when}");
        if (Plan.IsMajority)
            _oracle.CheckFinal(Running.First());
    }

    private void Require(Func<bool> condition, string what)
    {
        if (!Until(condition, TimeoutSeconds) && !_hasReachedStepLimit)
            throw new InvariantViolationException("LIVENESS", $"not within {TimeoutSeconds} s: {what}");
    }

    private void RunFor(TimeSpan time) => Until(static () => false, time.TotalSeconds);

    /// <summary>Runs the simulation until a polled condition holds. Returns false on a timeout.</summary>
    private bool Until(Func<bool> condition, double seconds)
    {
        var (end, next, isMet) = (Loop.Now + TimeSpan.FromSeconds(seconds), TimeSpan.Zero, false);
        Loop.Run(() =>
        {
            if (Loop.Now >= next)
                (isMet, next) = (condition(), Loop.Now + TimeSpan.FromMilliseconds(_isCalm ? 200 : 1));
            return isMet || Loop.Now >= end;
        });
        _hasReachedStepLimit |= !isMet && Loop.Now < end;
        return isMet;
    }
}
