using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Keeping;

// The variant disks/memory: some or all members have no disk, and standbys pause while voters stop.
internal sealed partial class DisksWorld
{
    // The logs of all processes, including those that have stopped since they acknowledged an entry.
    private readonly List<(GroupMember Member, ILogStore Log)> _logs = [];
    private bool _mustKeepDisks;

    public void RunWithoutDisks()
    {
        _voters = Plan.Voters;
        var disks = _script.Pick(0, 0, 0, 1, _voters, _voters + 1, _voters + 2);
        foreach (var place in Shuffled(static _ => true).Skip(disks))
            place.HasDisk = false;
        foreach (var place in _places)
        {
            place.IsOff = place.Index >= _voters;
            Start(place);
            place.OnlyJoins = true;
        }

        Tick();
        Rest("after the bootstrap");
        for (var i = 0; i < Plan.Faults && !_isCutShort; i++)
        {
            _hasClients = true;
            StartMore(_places.Length);
            RestWithVoters("after a scale-up");
            if (!_isCutShort && Running.Count(static p => p.Place.HasDisk && p.Core.IsEffectiveVoter) < Math.Min(disks, _voters))
                throw new InvariantViolationException("votes stay with the disks", "a standby has a disk, and a voter has none");
            _mustKeepDisks = disks >= _voters;
            if (_mustKeepDisks)
                _script.Pick<Action>(StopDisks, ScaleDownDuringPause)();
            else
                ScaleBelowVoters();
        }

        // These faults may cost the quorum, so only safety is checked.
        StartMore(_places.Length);
        RestWithVoters("at the end");
        _isCalm = false;
        Later(600, Divide);
        Later(8000, Heal);
        StopUnderLoad(Shuffled(static _ => true)[1..]);
        StartMore(_places.Length);
        Pass(TimeSpan.FromSeconds(12));
    }

    /// <summary>
    /// Scales down to any number of members, those without disks first, and back up one by one. Writes must work once a majority of the
    /// voter count runs.
    /// </summary>
    private void ScaleBelowVoters()
    {
        for (var steps = 1 + _script.NextBelow(3); steps > 0; steps--)
        {
            var running = Shuffled(static place => !place.IsOff).OrderBy(static place => !place.HasDisk).ToArray();
            StopUnderLoad(running[(1 + _script.NextBelow(running.Length))..]);
        }

        while (Running.Count() <= _voters / 2)
        {
            StartMore(1);
            Pass(Milliseconds(_script, 3000));
        }

        RequireWrites();
    }

    /// <summary>Members with disks stop or crash, and stay away for longer than the replacement delay.</summary>
    private void StopDisks()
    {
        foreach (var place in Shuffled(place => place.HasDisk && _script.NextBelow(2) == 0))
        {
            place.IsOff = true;
            if (_script.NextBelow(2) == 0)
                StopGracefully(place);
            else
                Stop(place, losesPower: true);
            Pass(TimeSpan.FromSeconds(9));
        }
    }

    /// <summary>The standbys have been silent for more than an election timeout when the voters stop, and may have lost their bonds.</summary>
    private void ScaleDownDuringPause()
    {
        var standbys = Shuffled(static place => place is { HasDisk: true, Process.Core.IsEffectiveVoter: false });
        var side = _script.NextBelow(2);
        foreach (var place in standbys)
        {
            if (side == 0)
                place.Process?.Pause(TimeSpan.FromSeconds(4));
            place.Side = side;
        }

        Pass(TimeSpan.FromSeconds(3));
        Later(1000, Heal);
        StopUnderLoad([.. Shuffled(static place => place.Process is { Core.IsEffectiveVoter: true }).Take(standbys.Length)]);
        RequireWrites();
    }

    private void StopUnderLoad(Place[] stopping)
    {
        _hasClients = true;
        for (var i = 0; i < 100; i++)
            Later(400, Call);
        foreach (var place in stopping)
        {
            place.IsOff = true;
            Later(_script.Pick(1, 50, 200), () => StopGracefully(place));
        }

        Require(() => stopping.All(static place => place.Process is null), "members stop");
        Pass(TimeSpan.FromSeconds(1));
    }

    private void RequireWrites()
    {
        var before = _oracle.Floor;
        Require(() => _oracle.Floor > before, "writes resume after graceful stops");
    }

    private void CheckCopies(Process process, LogRange? assigned)
    {
        if (_logs.Where(log => log.Log.Last.Index >= assigned?.End).DistinctBy(static log => log.Member).Count() <= _voters / 2)
            throw new InvariantViolationException("on a majority of the voter count", $"{process} acknowledges {assigned}");
    }

    // Counting copies misses this, because a voter that was just removed usually still receives the entry.
    private void CheckMinority(Process process)
    {
        if (process.Core.CurrentVoters.Count <= _voters / 2 && Array.Exists(_places, static place => !place.HasDisk)
            && process.Log.TryGet(process.Log.Last.Index, out var last) && last.Bytes.Span is [(byte)EntryKind.Command, ..])
            throw new InvariantViolationException("on a majority of the voter count", $"{process} has a write after a minority's voter set");
    }

    private void CheckDisksKeepVotes(Process process)
    {
        if (_mustKeepDisks && process.Core.Role == RaftRole.Leader
            && process.Core.CurrentVoters.Any(voter => _places.Any(place => place.Peer == voter.PeerId && !place.HasDisk)))
            throw new InvariantViolationException("votes stay with the disks", $"{process} has a voter without a disk");
    }
}
