using Microsoft.Extensions.Logging;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Storage.Protocol.Redo;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Storage;

/// <summary>Failures of the redo log whose cleanup is slow or fails too. The tests run the disk jobs themselves.</summary>
public sealed class RedoFailureTests : IDisposable
{
    private static readonly JournalLimits Limits = new() { Segments = new(32 * JournalBlock.Size, 128 * JournalBlock.Size), SharedFlushThreshold = 1 };

    private readonly StoredWorld _world = new();
    private readonly SimulationRandom _random = new(1);
    private readonly Queue<(DiskJob Job, Action<DiskJob> Done)> _jobs = new();
    private readonly Dictionary<GroupId, JournalWriter> _writers;
    private readonly FakeDisk _disk;
    private readonly JumpingClock _clock;
    private readonly SharedFlusher _flusher;
    private Action? _onDelete, _onWarning;
    private ulong _term;
    private int _pending;

    public RedoFailureTests()
    {
        (_disk, _clock) = (_world.NewDisk(), new JumpingClock(_world.World.Time));
        TextFile.Write(_disk.Root, RedoFence.NodeFileName, ("peer", "a"), ("network", "b"));
        _writers = Enumerable.Range(0, 3).Select(static i => GroupId.From($"group {i}")).ToDictionary(static id => id, id => new JournalWriter(Open(id)));
        _flusher = new SharedFlusher(
            new ObservedDisk(_disk.Root, () => _onDelete?.Invoke()), Limits, (job, done) => _jobs.Enqueue((job, done)), _clock, _random,
            new ObservedLogger(() => _onWarning?.Invoke()));
        Write(); // a journal's first batch is never shared
    }

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Batches_complete_after_a_cleanup_that_outlasts_the_retry_delay() => _world.Run(() =>
    {
        _disk.FileInUse = RedoFence.NodeFileName;
        _onDelete = StallWhileGroupsWrite;
        Write();
        Assert.Null(_onDelete);
        Write();
        AssertTermsSurvivePowerLoss();
        return Task.CompletedTask;
    });

    [Fact]
    public void Batches_are_durable_after_a_failed_cleanup_whose_warning_outlasts_the_retry_delay() => _world.Run(() =>
    {
        _disk.FileInUse = RedoFence.NodeFileName;
        _onDelete = () =>
        {
            _onWarning = StallWhileGroupsWrite;
            throw new IOException("The disk has failed.");
        };
        Write();
        Assert.Null(_onDelete);
        Write();
        AssertTermsSurvivePowerLoss();
        return Task.CompletedTask;
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_idle_node_retries_removing_the_fence_unless_it_has_released_the_directory(bool isReleased) => _world.Run(async () =>
    {
        Write();
        Write();
        _disk.FileInUse = RedoFence.NodeFileName;
        await _world.World.DelayAsync(5);
        RunJobs();
        Assert.True(RedoFence.IsSet(_disk.Root));

        await _world.World.DelayAsync(60);
        if (isReleased)
            _flusher.StopSharing();
        RunJobs();
        _disk.FileInUse = null;
        await _world.World.DelayAsync(60);
        RunJobs();
        Assert.Equal(isReleased, RedoFence.IsSet(_disk.Root));
        AssertTermsSurvivePowerLoss();
    });

    private OpenedJournal Open(GroupId id) =>
        new GroupDirectory(_disk.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName).OpenDirectory($"{id}"), id, new GroupFile("redo", "available", "test"), initialVoterCount: 0)
            .Open(new InMemoryLogStore(), mayQuarantine: false, _random, Limits.Segments);

    private void StallWhileGroupsWrite()
    {
        (_onDelete, _onWarning, _disk.FileInUse) = (null, null, null);
        _clock.Offset += 60 * _clock.TimestampFrequency;
        StartBatches();
    }

    private void StartBatches()
    {
        var state = HardState.Empty with { Term = new Term(++_term) };
        _pending += _writers.Count;
        foreach (var (id, writer) in _writers)
            _flusher.StartBatch(new BatchRequest(id, writer, new JournalJob.Append(new JournalBatch(), state), new Lock(), job => _pending -= job.Error is null ? 1 : 0));
    }

    private void RunJobs()
    {
        while (_jobs.TryDequeue(out var next))
        {
            next.Job.Run();
            Assert.Null(next.Job.Error);
            next.Done(next.Job);
        }
    }

    private void Write()
    {
        StartBatches();
        RunJobs();
        Assert.Equal(0, _pending);
    }

    private void AssertTermsSurvivePowerLoss()
    {
        _disk.LosePower();
        RedoReplay.Recover(_disk.Root, _disk.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName));
        Assert.All(_writers.Keys, id => Assert.Equal(_term, Open(id).HardState.Term.Value));
    }

    /// <summary>Lets time pass inside a blocking call.</summary>
    private sealed class JumpingClock(TimeProvider inner) : TimeProvider
    {
        public long Offset { get; set; }

        public override long TimestampFrequency => inner.TimestampFrequency;

        public override long GetTimestamp() => inner.GetTimestamp() + Offset;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            inner.CreateTimer(callback, state, dueTime, period);
    }

    private sealed class ObservedLogger(Action onLog) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) => onLog();
    }

    private sealed class ObservedDisk(IDisk inner, Action onDelete) : IDisk
    {
        public string Path => inner.Path;

        public IReadOnlyList<string> ListFiles() => inner.ListFiles();

        public IReadOnlyList<string> ListDirectories() => inner.ListDirectories();

        public IDisposable? TryLock() => inner.TryLock();

        public bool IsDiskFullError(IOException error) => inner.IsDiskFullError(error);

        public IDisk OpenDirectory(string directory) => inner.OpenDirectory(directory);

        public IDiskFile OpenFile(string name) => inner.OpenFile(name);

        public IDiskFile CreateFile(string name) => inner.CreateFile(name);

        public bool TryReserveFile(string name, long length) => inner.TryReserveFile(name, length);

        public void Rename(string from, string to) => inner.Rename(from, to);

        public void FlushDirectory() => inner.FlushDirectory();

        public void Delete(string name)
        {
            onDelete();
            inner.Delete(name);
        }
    }
}
