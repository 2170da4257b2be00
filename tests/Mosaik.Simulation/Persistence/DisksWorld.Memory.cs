using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Persistence;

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
        foreach (var host in Shuffled(static _ => true).Skip(disks))
            host.HasDisk = false;
        foreach (var host in _hosts)
        {
            host.IsOff = host.Index >= _voters;
            Start(host);
            host.OnlyJoins = true;
        }

        Tick();
        Settle("after the bootstrap");
        for (var i = 0; i < Plan.Faults && !_hasReachedStepLimit; i++)
        {
            _hasClients = true;
            StartMore(_hosts.Length);
            SettleAndCheckVoters("after a scale-up");
            if (!_hasReachedStepLimit && Running.Count(static p => p.Host.HasDisk && p.Core.IsCommittedVoter) < Math.Min(disks, _voters))
                throw new InvariantViolationException("votes stay with the disks", "a standby has a disk, and a voter has none");
            _mustKeepDisks = disks >= _voters;
            if (_mustKeepDisks)
                _script.Pick<Action>(StopDisks, ScaleDownDuringPause)();
            else
                ScaleBelowVoters();
        }

        // These faults may cost the quorum, so only safety is checked.
        StartMore(_hosts.Length);
        SettleAndCheckVoters("at the end");
        _isCalm = false;
        Later(600, Partition);
        Later(8000, Heal);
        StopUnderLoad(Shuffled(static _ => true)[1..]);
        StartMore(_hosts.Length);
        RunFor(TimeSpan.FromSeconds(12));
    }

    /// <summary>
    /// Scales down to any number of members, those without disks first, and back up one by one. Writes must work once a majority of the
    /// voter count runs.
    /// </summary>
    private void ScaleBelowVoters()
    {
        for (var steps = 1 + _script.NextBelow(3); steps > 0; steps--)
        {
            var running = Shuffled(static host => !host.IsOff).OrderBy(static host => !host.HasDisk).ToArray();
            StopUnderLoad(running[(1 + _script.NextBelow(running.Length))..]);
        }

        while (Running.Count() <= _voters / 2)
        {
            StartMore(1);
            RunFor(Milliseconds(_script, 3000));
        }

        RequireWrites();
    }

    /// <summary>Members with disks stop or crash, and stay away for longer than the replacement delay.</summary>
    private void StopDisks()
    {
        foreach (var host in Shuffled(host => host.HasDisk && _script.NextBelow(2) == 0))
        {
            host.IsOff = true;
            if (_script.NextBelow(2) == 0)
                StopGracefully(host);
            else
                Stop(host, losesPower: true);
            RunFor(TimeSpan.FromSeconds(9));
        }
    }

    /// <summary>The standbys have been silent for more than an election timeout when the voters stop, and may have lost their bonds.</summary>
    private void ScaleDownDuringPause()
    {
        var standbys = Shuffled(static host => host is { HasDisk: true, Process.Core.IsCommittedVoter: false });
        var side = _script.NextBelow(2);
        foreach (var host in standbys)
        {
            if (side == 0)
                host.Process?.Pause(TimeSpan.FromSeconds(4));
            host.Side = side;
        }

        RunFor(TimeSpan.FromSeconds(3));
        Later(1000, Heal);
        StopUnderLoad([.. Shuffled(static host => host.Process is { Core.IsCommittedVoter: true }).Take(standbys.Length)]);
        RequireWrites();
    }

    private void StopUnderLoad(Host[] stopping)
    {
        _hasClients = true;
        for (var i = 0; i < 100; i++)
            Later(400, Call);
        foreach (var host in stopping)
        {
            host.IsOff = true;
            Later(_script.Pick(1, 50, 200), () => StopGracefully(host));
        }

        Require(() => stopping.All(static host => host.Process is null), "members stop");
        RunFor(TimeSpan.FromSeconds(1));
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
        if (process.Core.CurrentVoters.Count <= _voters / 2 && Array.Exists(_hosts, static host => !host.HasDisk)
            && process.Log.TryGet(process.Log.Last.Index, out var last) && last.Bytes.Span is [(byte)EntryKind.Command, ..])
            throw new InvariantViolationException("on a majority of the voter count", $"{process} has a write after a minority's voter set");
    }

    private void CheckDisksKeepVotes(Process process)
    {
        if (_mustKeepDisks && process.Core.Role == RaftRole.Leader
            && process.Core.CurrentVoters.Any(voter => _hosts.Any(host => host.Peer == voter.PeerId && !host.HasDisk)))
            throw new InvariantViolationException("votes stay with the disks", $"{process} has a voter without a disk");
    }
}
