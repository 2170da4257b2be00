using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Storage.Protocol.Redo;

namespace Mosaik.Simulation.Journal;

/// <summary>The node of the <see cref="RedoWorld"/>. It runs its disk jobs in random order, and remembers what it has acknowledged.</summary>
internal sealed class RedoNode
{
    private const int StepsBeforeErrors = 30;

    private static readonly JournalLimits Limits = new() { Segments = new(8 * JournalBlock.Size, 16 * JournalBlock.Size), SharedFlushThreshold = 1 };

    private readonly FakeDisk _disk;
    private readonly RandomSource _random;
    private readonly StepClock _clock = new();
    private readonly Member[] _members = [.. Enumerable.Range(0, 4).Select(static i => new Member(GroupId.From($"group {i}")))];
    private readonly List<(DiskJob Job, Action<DiskJob> Done)> _jobs = [];
    private SharedFlusher _flusher;

    public RedoNode(FakeDisk disk, RandomSource random)
    {
        (_disk, _random) = (disk, random);
        _flusher = CreateFlusher(Limits);
        TextFile.Write(disk.Root, "node", ("peer", "a"), ("network", "b"));
    }

    /// <summary>Whether a release without a redo log refuses the directory.</summary>
    public bool IsFenced => TextFile.ReadText(_disk.Root, "node")?.StartsWith("format: 1\n", StringComparison.Ordinal) != true;

    private IDisk Groups => _disk.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName);

    public void Start(bool isEarlierRelease) => RunUnlessDiskFails(() =>
    {
        _jobs.Clear();
        _flusher = CreateFlusher(isEarlierRelease ? Limits with { SharedFlushThreshold = int.MaxValue } : Limits);
        if (!isEarlierRelease)
            RedoReplay.Recover(_disk.Root, Groups);
        Array.ForEach(_members, Open);
    });

    public void Work(int steps)
    {
        for (var step = 0; step < steps && _disk.OperationsLeft > 0; step++)
        {
            _disk.FailsNextFlush = step > StepsBeforeErrors && _random.NextBelow(10) == 0;
            _disk.Capacity = step > StepsBeforeErrors && _random.NextBelow(20) == 0 ? 0 : long.MaxValue;
            foreach (var member in _members.Where(member => !member.IsWriting && _random.NextBelow(3) > 0))
                RunUnlessDiskFails(() => Write(member));
            RunJob();
        }
    }

    public void Close()
    {
        (_disk.FailsNextFlush, _disk.Capacity) = (false, long.MaxValue);
        while (_members.Any(static member => member.IsWriting) && _jobs.Count > 0)
            RunJob();
        if (_members.Any(static member => member.IsWriting))
            throw new InvariantViolationException("every batch completes", "a batch is pending, but no job is");
        _flusher.StopSharing();
        while (_jobs.Count > 0)
            RunJob();
    }

    private static void RunUnlessDiskFails(Action action)
    {
        try
        {
            action();
        }
        catch (IOException error) when (error is JournalDamagedException or JournalFormatException or FileNotFoundException)
        {
            throw new InvariantViolationException("what was flushed is there", error.Message);
        }
        catch (IOException)
        {
            // The script has injected this error. The next step or process tries again.
        }
    }

    private SharedFlusher CreateFlusher(JournalLimits limits) =>
        new(_disk.Root, limits, (job, done) => _jobs.Add((job, done)), _clock, _random, NullLogger.Instance);

    private void RunJob()
    {
        _clock.Now += 10 * _clock.TimestampFrequency; // the pause after an error lasts only a few steps
        if (_jobs.Count == 0)
            return;
        var next = _jobs[_random.NextBelow(_jobs.Count)];
        _jobs.Remove(next);
        next.Job.Run();
        if (next.Job.Error is not (null or IOException))
            throw next.Job.Error;
        next.Done(next.Job);
    }

    private void Open(Member member)
    {
        (member.Writer, member.IsWriting) = (null, false);
        _flusher.Detach(member.Id);
        var journal = new GroupDirectory(Groups.OpenDirectory($"{member.Id}"), member.Id, new GroupFile("redo", "available", "test"), initialVoterCount: 0)
            .Open(new InMemoryLogStore(), mayQuarantine: false, _random, Limits.Segments);
        var count = (int)journal.Log.Last.Index.Value;
        var isIntact = count >= member.Acknowledged && count <= member.Entries.Count && journal.HardState.Term.Value == (ulong)count;
        for (var index = journal.Log.Last.Index; isIntact && journal.Log.TryGet(index, out var entry); index = index.Previous)
            isIntact = entry.Bytes.Span.SequenceEqual(member.Entries[(int)index.Value - 1]);
        if (!isIntact)
            throw new InvariantViolationException("what was flushed is there", $"{count} entries came back, and {member.Acknowledged} were acknowledged");
        member.Entries.RemoveRange(count, member.Entries.Count - count);
        (member.Writer, member.Acknowledged) = (new JournalWriter(journal), count);
    }

    // Each batch has one entry and a new term. Some entries are too large for the redo log, and some batches publish a snapshot.
    private void Write(Member member)
    {
        if (member.Writer is not { } writer)
        {
            Open(member);
            return;
        }

        member.Writer = null;
        var bytes = new byte[_random.NextBelow(8) == 0 ? 9000 : _random.NextBelow(1500)];
        _random.Fill(bytes);
        member.Entries.Add(bytes);
        var (changes, last) = (new JournalBatch(), new LogCursor(new Term((ulong)member.Entries.Count), new LogIndex((ulong)member.Entries.Count)));
        changes.Append(last.Index, last.Term, bytes);
        JournalJob.Batch batch = new JournalJob.Append(changes, HardState.Empty with { Term = last.Term });
        if (_random.NextBelow(15) == 0)
        {
            writer.Execute(new JournalJob.WriteChunks([], IsLast: true));
            var suffix = new JournalBatch();
            suffix.StartAfterSnapshot(last);
            batch = new JournalJob.Checkpoint(changes, batch.HardState, new SnapshotPoint(last, null, IsConsistent: true), suffix, ContainsLogEntries: false);
        }

        member.IsWriting = true;
        _flusher.StartBatch(new BatchRequest(member.Id, writer, batch, new Lock(), job =>
        {
            member.IsWriting = false;
            if (job.Error is not null)
                return;
            (member.Writer, member.Acknowledged) = (writer, member.Entries.Count);
            if (batch is JournalJob.Checkpoint)
                RunUnlessDiskFails(() => writer.Execute(new JournalJob.DeleteObsolete()));
        }));
    }

    private sealed record Member(GroupId Id)
    {
        public List<byte[]> Entries { get; } = [];

        public int Acknowledged { get; set; }

        /// <summary>Null while a batch is in flight, and after an error.</summary>
        public JournalWriter? Writer { get; set; }

        public bool IsWriting { get; set; }
    }

    /// <summary>A clock whose timers never fire, because the node is never idle.</summary>
    private sealed class StepClock : TimeProvider
    {
        public long Now { get; set; }

        public override long GetTimestamp() => Now;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }
}
