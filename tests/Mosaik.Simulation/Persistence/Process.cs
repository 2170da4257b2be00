using System.Diagnostics.CodeAnalysis;
using System.Text;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Simulation.Raft.Cluster;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Persistence;

/// <summary>One process of a member: a Raft core and its journal, driven in the call order that they require.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A simulated process is killed, and closes no file.")]
internal sealed class Process : IStateStore
{
    private readonly DisksWorld _world;
    private readonly EventLoop _loop;
    private readonly JournalCore _journal;
    private readonly JournalWriter _writer;
    private readonly Queue<(JournalJob Job, Exception? Error)> _completed = new();
    private readonly Queue<Action> _inputs = new();
    private TimeSpan _wakesAt = TimeSpan.MaxValue;
    private TimeSpan _pausedUntil;
    private bool _isHeld, _isLogReplaced;

    public Process(DisksWorld world, Host host, OpenedJournal opened)
    {
        (_world, _loop, Host) = (world, world.Loop, host);
        var plan = world.Plan;
        Settings = new RaftSettings
        {
            LocalId = host.Peer,
            Incarnation = plan.IsMajority ? opened.Files.Incarnation : Incarnation.Random(world.Random),
            InitialVoterCount = plan.Voters,
            MaxBootstrapMembers = plan.Members,
            IsDurable = plan.IsMajority && host.HasDisk,
            DesiredVoters = host.DesiredVoters,
            Zone = host.Zone,
            AllowBootstrap = !opened.IsReplacement && !host.OnlyJoins,
            UsesPreVote = true,
            BootstrapDelay = TimeSpan.FromSeconds(1),
            ElectionTimeoutJitter = TimeSpan.FromSeconds(1),
            VoterReplacementDelay = TimeSpan.FromSeconds(4),
            ReplayBatchSize = 7,
            Heap = new() { IsTooFullForSnapshot = _ => host.Index % 2 == 0 },
        };
        var sync = plan.Tail is { } tail ? new StateScheme(this) { MaxRetainedEntries = tail } : null;
        _journal = new JournalCore(opened, Log, sync?.SnapshotStore, plan.IsMajority, plan.Limits);
        _writer = new JournalWriter(opened);
        Core = new RaftCore(Settings, Log, Machine, world.Random, sync);
        opened.RestoreStateMachine(sync?.SnapshotStore);
        Core.Start(opened.HardState, opened.Log, opened.VoterSet, _loop.Now, Effects);
        host.OnDisk = Log.Last.Index;
    }

    public Host Host { get; }

    public RaftSettings Settings { get; }

    public GroupMember Member => Settings.Member;

    public JournalMachine Machine { get; } = new();

    public RaftCore Core { get; }

    public ILogStore Log { get; } = new InMemoryLogStore();

    public RaftEffects Effects { get; } = new();

    /// <summary>The outgoing side of each bond, by bond number.</summary>
    public SortedDictionary<long, Wire> Bonds { get; } = [];

    /// <summary>Whether the process is shutting down, and accepts no more calls.</summary>
    public bool IsStopping { get; set; }

    /// <summary>Whether the effects of the last step are waiting for the disk.</summary>
    public bool IsHeld => _isHeld;

    public bool IsAlive => Host.Process == this;

    /// <summary>Whether everything is flushed, and the journal ends with an empty batch.</summary>
    public bool IsSettled => _journal.IsIdle;

    /// <summary>Queues an input for the core. It runs immediately unless the process is paused or waiting for the disk.</summary>
    public void Post(Action input)
    {
        _inputs.Enqueue(input);
        Step();
    }

    public void Pause(TimeSpan time) => _loop.Schedule(_pausedUntil = _loop.Now + time, Step);

    public void Step()
    {
        if (!IsAlive || _loop.Now < _pausedUntil)
            return;
        try
        {
            while (_completed.TryDequeue(out var done))
            {
                if (_journal.Complete(done.Job, done.Error, _writer.Usage) is { } durable)
                    Core.OnDurable(durable, _loop.Now, Effects);
            }

            if (!_isHeld && !_journal.IsBacklogged)
            {
                while (_inputs.TryDequeue(out var input))
                    input();
                Core.Advance(_loop.Now, Effects);
            }

            Core.Flush(_loop.Now, Effects);
            var request = Effects.Write ?? throw new InvalidOperationException("A member with a disk issues a write request in each step.");
            _isLogReplaced |= request.ReplacesLog;
            _journal.Accept(request);
            _journal.Plan(_loop.Now);
        }
        catch (IOException error)
        {
            _world.OnFailed(Host, error);
            return;
        }

        while (_journal.Jobs.TryDequeue(out var job))
        {
            _isLogReplaced &= job is not JournalJob.Checkpoint;
            Run(job, job is JournalJob.Append or JournalJob.Checkpoint && !_isLogReplaced ? Log.Last.Index : null);
        }

        _isHeld = _journal.MustSync;
        if (!_isHeld)
            _world.ExecuteEffects(this);
        WakeLater();
    }

    public override string ToString() => $"{Member} {Core.Role} t{Core.Term} {(Core.IsOnline ? "online" : "offline")} last {Core.LogPosition} "
        + $"stored {Core.DurableIndex} committed {Core.Committed} roster {string.Join(' ', Core.CurrentVoters)}{(_isHeld ? " held" : "")}";

    ISnapshotReader ISnapshotStore.Save() => new Saved(new Queue<string[]>(Machine.Save().Chunk(10)));

    void IStateStore.Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks) =>
        Machine.Load(chunks.SelectMany(static piece => Encoding.UTF8.GetString(piece.Span).Split('\n')));

    // The job executes after one random delay, and its completion is reported after another.
    private void Run(JournalJob job, LogIndex? last) => _loop.Schedule(_loop.Now + _world.DiskTime(), () =>
    {
        if (!IsAlive)
            return;
        var work = new DiskJob(() => _writer.Execute(job));
        work.Run();
        if (work.Error is null && last is { } index)
            Host.OnDisk = index;
        _loop.Schedule(_loop.Now + (_world.DiskTime() / 4), () =>
        {
            _completed.Enqueue((job, work.Error));
            Step();
        });
    });

    private void WakeLater()
    {
        var next = _journal.NextDeadline;
        if (!_isHeld && !_journal.IsBacklogged)
            next = _inputs.Count > 0 ? _loop.Now : Core.NextDeadline < next ? Core.NextDeadline : next;
        if (next >= _wakesAt)
            return;
        _wakesAt = next;
        _loop.Schedule(next, () =>
        {
            if (_wakesAt != next)
                return;
            _wakesAt = TimeSpan.MaxValue;
            Step();
        });
    }

    private sealed class Saved(Queue<string[]> pieces) : ISnapshotReader
    {
        public SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> chunk)
        {
            chunk = pieces.TryDequeue(out var lines) ? Encoding.UTF8.GetBytes(string.Join('\n', lines)) : default;
            return lines is null ? SnapshotReadResult.End : SnapshotReadResult.Chunk;
        }

        public void Dispose() => pieces.Clear();
    }
}

/// <summary>One direction of a bond.</summary>
internal sealed class Wire(Process to, long number)
{
    public Process To => to;

    /// <summary>The bond's number, which is the same at both ends.</summary>
    public long Number => number;

    /// <summary>When the last message arrives.</summary>
    public TimeSpan BusyUntil { get; set; }
}
