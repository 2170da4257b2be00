using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Simulation.Keeping;

// The default scenario: its faults and its expected outcomes.
internal sealed partial class DisksWorld
{
    private const int Patience = 90;

    private bool _isCutShort;

    /// <summary>Whether a disk may be lost: every member has persisted the complete voter set, and has no uncommitted entry.</summary>
    private bool CanSpareOne => Plan.Voters > 2 && IsAtRest && Running.All(static p => p.IsSettled);

    private bool IsAtRest => _places.All(static place => place.IsOff || place.Process is { Core.IsVoterSetComplete: true })
        && Running.Count(static p => p.Core.Role == RaftRole.Leader) == 1
        && Running.Select(static p => (p.Core.Committed, p.Core.Term)).Distinct().Count() == 1

        // Under Available, a new leader appends no entry, so a follower keeps entries beyond the leader's log until the next command.
        && Running.All(p => p.Core.Committed == p.Core.LogPosition || (!Plan.IsMajority && p.Core.Role != RaftRole.Leader));

    public void Run()
    {
        Tick();
        Found();
        for (var i = 0; i < Plan.Faults; i++)
        {
            Trouble();
            Pass(Milliseconds(_script, 4000));
        }

        Rest("after the faults");
        if (Plan.IsMajority)
            LoseDisk();
        else if (Plan.Nodes > 1)
            LeaveOneBehind();
        else
            RestartAll();
    }

    /// <summary>Starts the members at random times, and changes partitions in the middle of the bootstrap elections.</summary>
    private void Found()
    {
        foreach (var place in _places)
            Later(1500, () => Start(place));
        for (var changes = Plan.Nodes > Plan.Voters && Plan.IsMajority ? _script.NextBelow(5) : 0; changes > 0; changes--)
        {
            Divide();
            Until(() => Running.Any(static p => p.Core.Role == RaftRole.Leader && p.Core.Committed.Index.IsZero), 6);
            if (_script.NextBelow(2) == 0 && Running.FirstOrDefault(static p => p.Core.Role == RaftRole.Leader) is { } founder)
                SplitRoster(founder);
            else
                Pass(Milliseconds(_script, 2 * Plan.SlowestFlush));
        }

        Heal();
        Pass(Milliseconds(_script, 8000));
    }

    /// <summary>
    /// Partitions the first leader with a bare majority of its voters. The other side may be large enough to bootstrap a second group.
    /// </summary>
    private void SplitRoster(Process founder)
    {
        var kept = founder.Core.CurrentVoters.Where(m => m != founder.Member).Take(Plan.Voters / 2).Append(founder.Member).ToArray();
        foreach (var place in _places)
            place.Side = kept.Any(m => m.PeerId == place.Peer) ? 0 : 1;
        foreach (var other in Running.Where(static p => p.Place.Side == 1).ToArray())
            Unbond(founder, other);
        Pass(Milliseconds(_script, 10_000));
    }

    private void Trouble()
    {
        var place = _places[_script.NextBelow(_places.Length)];
        switch (_script.NextBelow(9))
        {
            case 0:
                Bounce(place);
                break;
            case 1 or 2:
                foreach (var each in _places)
                    Bounce(each);
                break;
            case 3:
                place.Disk.OperationsLeft = 1 + _script.NextBelow(30);
                break;
            case 4:
                Loop.Faults.Count(FaultKind.FailedFlush);
                place.Disk.FailsNextFlush = true;
                break;
            case 5:
                Loop.Faults.Count(FaultKind.QueueFull);
                place.Disk.Capacity = place.Disk.Used + _script.NextBelow(8 * JournalBlock.Size);
                break;
            case 6:
                // Restart members in the middle of an election, so quickly that they return before it is over.
                foreach (var leader in Running.Where(static p => p.Core.Role == RaftRole.Leader).ToArray())
                    Bounce(leader.Place);
                Until(() => Running.Any(static p => p.Core.Role == RaftRole.Candidate), 6);
                Pass(Milliseconds(_script, Plan.SlowestFlush + 20));
                foreach (var each in _places.Where(_ => _script.NextBelow(2) == 0))
                    Bounce(each, 100);
                break;
            default:
                Divide();
                Pass(Milliseconds(_script, 8000));
                Heal();
                break;
        }
    }

    private void Bounce(Place place, int mostMilliseconds = 5000)
    {
        Stop(place, losesPower: _script.NextBelow(2) == 0);
        Later(mostMilliseconds, () => Start(place));
    }

    private void Divide()
    {
        Loop.Faults.Count(FaultKind.Partition);
        foreach (var place in _places)
            place.Side = _script.NextBelow(2);
    }

    private void Heal()
    {
        foreach (var place in _places)
            place.Side = 0;
    }

    /// <summary>Under <c>Majority</c>: one disk is lost, corrupted or restored from a stale copy, or all disks but one are lost.</summary>
    private void LoseDisk()
    {
        var place = _places[_script.NextBelow(_places.Length)];
        var copy = place.Copy();
        Write();
        var way = CanSpareOne ? _script.NextBelow(5) : -1;
        if (way is >= 0 and < 4)
            Stop(place, losesPower: true);
        if (way == 0)
            place.Wipe();
        if (way == 1)
            Damage(place);
        if (way == 2)
            PutBack(place, copy);
        if (way == 3)
            Recover(place);
        RestartAll();
    }

    private void Damage(Place place)
    {
        if (_script.NextBelow(3) == 0)
        {
            Loop.Faults.Count(FaultKind.Loss);
            string[] files = [.. place.Disk.Root.List().Where(static name => name.EndsWith(".log", StringComparison.Ordinal))];
            place.Disk.Root.Delete(files[_script.NextBelow(files.Length)]);
            place.Disk.Root.FlushDirectory();
            place.IsDamaged = true;
            return;
        }

        Loop.Faults.Count(FaultKind.BitFlip);
        place.IsDamaged = place.Disk.Flip(static (name, _) => name != "group") is not null;
    }

    /// <summary>A stale copy must be detected even if all members have restarted.</summary>
    private void PutBack(Place place, Disks.FakeDisk copy)
    {
        Loop.Faults.Count(FaultKind.Repeat);
        foreach (var other in _places)
            Stop(other, losesPower: true);
        (place.Disk, place.IsCopy) = (copy, true);
        foreach (var other in _places)
            Start(other);
        if (!Until(() => place.Process is null, 10))
            throw new InvariantViolationException("an old copy is refused", $"n{place.Index} runs");
        place.Wipe();
    }

    private void Recover(Place survivor)
    {
        Loop.Faults.Count(FaultKind.Retirement);
        foreach (var other in _places.Where(p => p != survivor))
        {
            Stop(other, losesPower: true);
            other.Wipe();
        }

        var opened = Open(survivor);
        GroupFolder.Recover(opened, survivor.Peer);
        opened.Files.Dispose();

        // Start the members one by one. Enough empty members would bootstrap a separate group, as always when a majority of disks is lost.
        Start(survivor);
        foreach (var other in _places)
        {
            Start(other);
            Until(() => other.Process?.Core.Online == true, Patience);
        }

        Rest("after a recovery");
    }

    /// <summary>Under <c>Available</c>: the member with the stalest disk starts long before the others, and must not cause a rollback.</summary>
    private void LeaveOneBehind()
    {
        var stale = _places[_script.NextBelow(_places.Length)];
        Write(); // a member without entries would be like a new member
        Stop(stale, losesPower: true);
        _hasClients = true;
        Pass(TimeSpan.FromSeconds(10));
        _hasClients = false;
        Pass(TimeSpan.FromSeconds(4));
        var before = Running.First().Machine.State.ToArray();
        foreach (var place in _places)
            Stop(place, losesPower: true);
        _hasClients = true;
        Start(stale);
        Pass(TimeSpan.FromSeconds(10));
        foreach (var place in _places)
            Start(place);
        Rest("after a restart barrier");
        RequireKept(before);
    }

    private void RestartAll()
    {
        var before = Running.FirstOrDefault()?.Machine.State.ToArray() ?? [];
        foreach (var place in _places)
            Bounce(place);
        Pass(TimeSpan.FromSeconds(5));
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
        Rest("after more commands");
    }

    /// <summary>Stops faults and calls, and waits until all members have converged and flushed their journals.</summary>
    private void Rest(string when)
    {
        (_isCalm, _hasClients) = (true, false);
        foreach (var place in _places)
            (place.Disk.OperationsLeft, place.Disk.FailsNextFlush, place.Disk.Capacity) = (int.MaxValue, false, long.MaxValue);
        Require(() => IsAtRest && Running.All(static p => p.IsSettled), $"all are at rest {when}");
        Pass(TimeSpan.FromSeconds(3));
        Require(() => IsAtRest && Running.All(static p => p.IsSettled), $"all stay at rest {when}");
        if (_isCutShort)
            return;
        if (Running.Select(static p => string.Join(',', p.Machine.State)).Distinct(StringComparer.Ordinal).Count() > 1)
            throw new InvariantViolationException("what is committed stays", $"states differ {when}");
        if (Plan.IsMajority)
            _oracle.Judge(Running.First());
    }

    private void Require(Func<bool> condition, string what)
    {
        if (!Until(condition, Patience) && !_isCutShort)
            throw new InvariantViolationException("LIVENESS", $"not within {Patience} s: {what}");
    }

    private void Pass(TimeSpan time) => Until(static () => false, time.TotalSeconds);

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
        _isCutShort |= !isMet && Loop.Now < end;
        return isMet;
    }
}
