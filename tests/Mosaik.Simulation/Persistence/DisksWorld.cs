using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Raft.Cluster;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Persistence;

/// <summary>
/// One run. This file simulates the members, their bonds and their clients. The scenarios are in the other files of this class.
/// </summary>
internal sealed partial class DisksWorld
{
    private static readonly GroupId Group = GroupId.From("disks");
    private static readonly GroupFile Metadata = new("disks", "any", "none");

    private readonly RandomSource _script;
    private readonly HashSet<(Process, Process)> _bonded = [];
    private readonly RandomSource _times;
    private readonly Host[] _hosts;
    private readonly DisksOracle _oracle = new();
    private long _bonds;
    private int _commands;
    private bool _isCalm;
    private bool _hasClients = true;

    public DisksWorld(EventLoop loop, bool changesVoters)
    {
        Loop = loop;
        Plan = changesVoters ? DisksPlan.DrawForVoterChanges(loop.Random.Stream("plan")) : DisksPlan.Draw(loop.Random.Stream("plan"));
        _fewestVoters = Plan.Voters;
        (_script, _times, Random) = (loop.Random.Stream("script"), loop.Random.Stream("times"), loop.Random.Stream("members"));
        _hosts = [.. Enumerable.Range(0, Plan.Nodes).Select(i => new Host(i, loop.Random.Stream($"disk/{i}")))];
    }

    public EventLoop Loop { get; }

    public DisksPlan Plan { get; }

    /// <summary>The random source of the members.</summary>
    public RandomSource Random { get; }

    private IEnumerable<Process> Running => _hosts.Select(static host => host.Process).OfType<Process>();

    /// <summary>Draws the duration of a disk operation, which is occasionally longer than an election.</summary>
    public TimeSpan DiskTime() => _isCalm ? Milliseconds(_times, 5)
        : Milliseconds(_times, _times.NextBelow(150) == 0 ? 4000 : Plan.SlowestFlush);

    /// <summary>Stops a member after a disk error, and restarts it later.</summary>
    public void OnFailed(Host host, IOException error)
    {
        if (error is JournalDamagedException)
            throw new InvariantViolationException("starts after every power cut", $"n{host.Index}: {error.Message}");
        Loop.Record(host.Index, "fails");
        Stop(host, losesPower: _script.NextBelow(2) == 0);
        Later(2000, () => Start(host));
    }

    /// <summary>Checks and executes the effects of a member's step.</summary>
    public void ExecuteEffects(Process process)
    {
        var effects = process.Effects;
        if (effects.TerminationReason is { } reason)
        {
            if (!effects.IsStaleRestore || !process.Host.IsCopy)
                throw new InvariantViolationException("nobody ends without a reason", $"{process}: {reason}");
            Loop.Record(process.Host.Index, "is an old copy");
            Stop(process.Host, losesPower: false);
            return;
        }

        if (effects.BondsToClose.Count > 0)
            throw new InvariantViolationException("nobody ends without a reason", $"{process} closes a bond");
        if (Plan.IsMajority && !process.Host.IsCopy)
            _oracle.CheckStep(process);
        foreach (var outgoing in effects.Frames)
        {
            foreach (var wire in process.Bonds.Values.Where(w => outgoing.IsAddressedTo(w.Number)))
                Send(process, wire, outgoing.Frame.Payload[1..].ToArray());
        }

        foreach (var done in effects.CommandCompletions.Where(c => c.IsSuccess && Plan.IsMajority))
        {
            _oracle.Acknowledged((string)done.Token);
            if (Array.Exists(_hosts, static host => !host.HasDisk))
                CheckCopies(process, done.AssignedRange);
            else if (_hosts.Count(host => host.OnDisk >= done.AssignedRange?.End) <= _fewestVoters / 2)
                throw new InvariantViolationException("on a majority of disks", $"{process} acknowledges {done.AssignedRange}");
        }

        foreach (var done in effects.QueryCompletions.Where(q => q.Outcome == QueryOutcome.Answered && Plan.IsMajority))
            _oracle.Read(process, (int)done.Token, done.Result.IsEmpty ? 0 : done.Result.Span.Count((byte)',') + 1);
        CheckHandovers(process);
        CheckDisksKeepVotes(process);
        CheckMinority(process);
        effects.Clear();
    }

    public override string ToString() => $"{Plan}\n{string.Join('\n', _hosts.AsEnumerable())}";

    private static TimeSpan Milliseconds(RandomSource random, int most) => TimeSpan.FromMicroseconds(100 + random.NextBelow(most * 1000));

    private void Later(int maxMilliseconds, Action action) => Loop.Schedule(Loop.Now + Milliseconds(_script, maxMilliseconds), action);

    private OpenedJournal Open(Host host) => new GroupDirectory(host.Disk.Root, Group, Metadata, Plan.Voters)
        .Open(new StoredLog(host.Disk.Root), mayQuarantine: host.IsDamaged, Random, Plan.Limits.Segments);

    private void Start(Host host)
    {
        if (host.Process is not null || host.IsOff)
            return;
        if (!host.HasDisk)
            host.Wipe();
        OpenedJournal opened;
        try
        {
            opened = Open(host);
        }
        catch (IOException error)
        {
            OnFailed(host, error);
            return;
        }

        var process = host.Process = new Process(this, host, opened);
        _logs.Add((process.Member, process.Log));
        Loop.Record(host.Index, opened.Damage is null ? "starts" : "starts anew", process.Core.LogPosition.Index.Value);
        if (Plan.IsMajority && !host.IsCopy)
            _oracle.Started(process);
        host.IsDamaged = false;
        process.Step();
    }

    private void Stop(Host host, bool losesPower)
    {
        Loop.Record(host.Index, losesPower ? "loses power" : "is killed");
        Loop.Faults.Count(losesPower ? FaultKind.PowerCut : FaultKind.Crash);
        if (host.Process is { } process)
        {
            foreach (var wire in process.Bonds.Values)
            {
                ReportBondLossLater(wire.To, wire.Number, 3000);

                // The report may be so late that the process has restarted and leads again.
                if (!losesPower)
                    Later(_script.NextBelow(4) == 0 ? 5000 : 50, () => wire.To.Post(() => wire.To.Core.OnPortClosed(host.Peer, Loop.Now, wire.To.Effects)));
            }
        }

        (host.Process, host.Disk.OperationsLeft, host.Disk.FailsNextFlush, host.Disk.Capacity) = (null, int.MaxValue, false, long.MaxValue);
        if (losesPower)
            host.Disk.LosePower();
    }

    /// <summary>Reports a lost bond to one end after a random delay, unless a new bond has replaced it by then.</summary>
    private void ReportBondLossLater(Process process, long number, int maxMilliseconds) => Later(maxMilliseconds, () => process.Post(() =>
    {
        if (process.Bonds.Remove(number, out var wire))
            process.Core.OnBondDown(wire.To.Host.Peer, hasDeparted: false, Loop.Now, process.Effects);
    }));

    private void Send(Process from, Wire wire, byte[] message)
    {
        if (Plan.IsMajority && !from.Host.IsCopy)
            _oracle.Sent(from, wire.To, message);
        var at = Loop.Now + Milliseconds(_times, 10);
        Loop.Schedule(wire.BusyUntil = at > wire.BusyUntil ? at : wire.BusyUntil, () => wire.To.Post(() =>
        {
            if (wire.To.Bonds.ContainsKey(wire.Number))
                wire.To.Core.Receive(from.Host.Peer, message, Loop.Now, wire.To.Effects);
        }));
    }

    /// <summary>Periodically opens and closes bonds to match the partition, and makes client calls.</summary>
    private void Tick()
    {
        foreach (var one in Running.ToArray())
        {
            foreach (var other in Running.Where(o => o.Host.Index > one.Host.Index).ToArray())
            {
                if (one.Host.Side != other.Host.Side && _bonded.Contains((one, other)))
                    Unbond(one, other);
                else if (one.Host.Side == other.Host.Side && _script.NextBelow(2) == 0 && _bonded.Add((one, other)))
                    Bond(one, other);
            }
        }

        for (var calls = _hasClients ? _script.NextBelow(3) : 0; calls > 0; calls--)
            Call();
        Later(250, Tick);
    }

    private void Bond(Process one, Process other)
    {
        var number = ++_bonds;
        foreach (var (near, far) in new[] { (one, other), (other, one) })
        {
            near.Post(() =>
            {
                foreach (var old in near.Bonds.Values.Where(w => w.To.Host == far.Host).ToArray())
                    near.Bonds.Remove(old.Number);
                near.Bonds.Add(number, new Wire(far, number));
                var disk = far.Host.HasDisk ? BondTraits.Durable : BondTraits.None;
                near.Core.OnBondUp(number, far.Member, supportsExtensions: true, isVoter: true, Loop.Now, near.Effects, disk, far.Core.Profile);
            });
        }
    }

    private void Unbond(Process one, Process other)
    {
        _bonded.Remove(one.Host.Index < other.Host.Index ? (one, other) : (other, one));
        foreach (var (near, far) in new[] { (one, other), (other, one) })
        {
            var newest = _bonds;
            near.Post(() =>
            {
                foreach (var wire in near.Bonds.Values.Where(w => w.To == far && w.Number <= newest).ToArray())
                {
                    near.Bonds.Remove(wire.Number);
                    near.Core.OnBondDown(far.Host.Peer, hasDeparted: false, Loop.Now, near.Effects);
                }
            });
        }
    }

    private void Call()
    {
        if (_hosts[_script.NextBelow(_hosts.Length)].Process is not { IsStopping: false } process)
            return;
        var (floor, command) = (_oracle.Floor, $"c{++_commands}");
        if (_script.NextBelow(5) == 0)
            process.Post(() => process.Core.Query(floor, default, isStrong: true, Loop.Now, process.Effects));
        else
            process.Post(() => process.Core.Submit(command, [JournalMachine.Encode(command)], SubmitMode.WaitForCommit, Loop.Now, process.Effects));
    }
}
