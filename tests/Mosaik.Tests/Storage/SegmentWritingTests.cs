using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Storage;

/// <summary>How segments are sized and allocated, and how batches are written into them.</summary>
public sealed class SegmentWritingTests
{
    private const int Block = JournalBlock.Size, Large = 30 * Block;

    private static readonly GroupId Group = GroupId.From("journal");
    private static readonly SegmentSizes Sizes = new(16 * Block, 256 * Block) { LargeBatchBytes = 2 * Block };

    private readonly SimulationRandom _random = new(1);

    [Fact]
    public void Chunks_yield_the_same_bytes_as_a_single_write()
    {
        for (var round = 0; round < 200; round++)
        {
            var batch = new JournalBatch();
            for (var (index, count) = (1UL, (ulong)_random.NextBelow(30)); index <= count; index++)
                batch.Append(new LogIndex(index), new Term(1 + (index / 7)), RandomBytes(_random.NextBelow(Block)));
            if (round % 2 == 0)
                batch.SetKnownPeers([PeerId.FromRawUnchecked(RandomBytes(PeerId.Length))]);
            var header = new BatchHeader(Salt: 5, Number: 6, BatchCount: 1, BodyLength: 0, new Term(7), Vote: null, new LogIndex(8));
            var tornWrite = RandomBytes(40 * Block);

            Assert.Equal(
                Overwrite(tornWrite, file => BatchWriter.Write(file, Block, batch, header)),
                Overwrite(tornWrite, file => BatchWriter.WriteInChunks(file, Block, batch, header, 1 + _random.NextBelow(3 * Block))));
        }
    }

    [Fact]
    public void Segments_are_filled_with_zeros_only_while_batches_are_small()
    {
        var (disk, log) = (new FakeDisk(_random), new InMemoryLogStore());
        using var files = Open(disk, log);
        while (files.SegmentNumber < 5)
            Append(files, log, Large);
        Append(files, log, 200 * Block);
        Assert.Null(files.NextSegmentBytes);
        Assert.Equal(0, ZerosWritten(disk, files));

        while (files.SegmentNumber < 6)
            Append(files, log, 10);
        Assert.Equal(Sizes.MaxBytes, ZerosWritten(disk, files));
    }

    [Fact]
    public void One_huge_batch_reserves_little_more_than_it_needs()
    {
        var (disk, log) = (new FakeDisk(_random), new InMemoryLogStore());
        using var files = Open(disk, log);
        Append(files, log, 100 * Block);

        Assert.Equal(0, ZerosWritten(disk, files));
        Assert.Equal(Sizes.MinBytes, files.GetUsage(0).FreeBytes);
        Assert.NotNull(files.NextSegmentBytes);
    }

    [Theory]
    [InlineData(1, 16), InlineData(15, 2), InlineData(17, 2), InlineData(23, 8), InlineData(40, 16)]
    public void Few_zeros_are_written_shortly_before_a_checkpoint(long mebibytesAtSegmentEnd, long expectedMebibytes)
    {
        var limits = new JournalLimits();
        var opened = new GroupDirectory(new FakeDisk(_random).Root, Group, new GroupFile("journal", "majority:1", "test"), initialVoterCount: 1)
            .Open(new InMemoryLogStore(), mayQuarantine: false, _random, limits.Segments);
        using var files = opened.Files;
        var core = new JournalCore(opened, opened.Log, snapshotStore: null, isSynchronous: true, limits);
        core.Plan(limits.IdleBatchDelay);
        var usage = new JournalUsage(SegmentNumber: 9, FreeBytes: Large, limits.Segments.MaxBytes, (mebibytesAtSegmentEnd << 20) - Large, SnapshotBytes: 0);
        core.Complete(core.Jobs.Dequeue(), error: null, usage);

        core.Plan(limits.IdleBatchDelay);

        Assert.Equal(new JournalJob.Preallocate(expectedMebibytes << 20), Assert.Single(core.Jobs));
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_requested_snapshot_is_reported_only_after_the_old_files_are_deleted(bool canDelete)
    {
        var opened = new GroupDirectory(new FakeDisk(_random).Root, Group, new GroupFile("journal", "majority:1", "test"), initialVoterCount: 1)
            .Open(new InMemoryLogStore(), mayQuarantine: false, _random, Sizes);
        using var writer = new JournalWriter(opened);
        var (log, request) = (new InMemoryLogStore(), new WriteRequest());
        var core = new JournalCore(opened, log, snapshotStore: null, isSynchronous: false, new JournalLimits { Segments = Sizes });
        var entry = new LogEntry(Term.One, RandomBytes(10));
        log.Append(entry.Term, entry.Bytes);
        request.Append(entry);
        core.Accept(request.Issue(opened.HardState with { Term = entry.Term }, log.Last.Index, new SnapshotPoint(log.Last, Configuration: null, IsConsistent: true)));

        core.RequestSnapshot();
        for (var deletions = 0; deletions < 2;)
        {
            core.Plan(TimeSpan.FromSeconds(1));
            Assert.Equal(SnapshotOutcome.Pending, core.RequestedSnapshot);
            var job = core.Jobs.Dequeue();
            writer.Execute(job);
            deletions += job is JournalJob.DeleteObsolete ? 1 : 0;
            core.Complete(job, job is JournalJob.DeleteObsolete && !canDelete ? new IOException("The file is in use.") : null, writer.Usage);
        }

        Assert.Equal(canDelete ? SnapshotOutcome.Saved : SnapshotOutcome.SavedBesideOldFiles, core.RequestedSnapshot);
    }

    [Fact]
    public void Large_batches_use_the_last_free_space_and_a_failed_one_occupies_none()
    {
        var (disk, log) = (new FakeDisk(_random) { Capacity = 2 * Sizes.MaxBytes }, new InMemoryLogStore());
        using (var files = Open(disk, log))
        {
            while (disk.Capacity - disk.Used >= Large + (2 * Block))
                Append(files, log, Large);
            var used = disk.Used;
            Assert.True(disk.Root.IsDiskFullError(Assert.Throws<IOException>(() => Append(files, new InMemoryLogStore(), Large))));
            Assert.Equal(used, disk.Used);
        }

        disk.LosePower();
        var reopened = new InMemoryLogStore();
        Open(disk, reopened).Dispose();
        Assert.Equal(EntriesOf(log), EntriesOf(reopened));
    }

    private static long ZerosWritten(FakeDisk disk, JournalFiles files) => disk.BytesWritten - files.LogBytesToReplay - ((long)files.SegmentNumber * Block);

    private static string[] EntriesOf(InMemoryLogStore log) =>
        [.. log.GetRange(log.Available).Select(static entry => Convert.ToHexString(entry.Bytes.Span))];

    private (long Size, string Content) Overwrite(byte[] before, Func<IDiskFile, long> write)
    {
        using var file = new FakeDisk(_random).Root.CreateFile("segment");
        file.Write(0, before);
        var size = write(file);
        var after = new byte[file.Length];
        file.Read(0, after);
        return (size, Convert.ToHexString(after));
    }

    private void Append(JournalFiles files, InMemoryLogStore log, int bytes)
    {
        var batch = new JournalBatch();
        foreach (var entry in RandomBytes(bytes).Chunk(Block))
            batch.Append(log.Append(Term.One, entry), Term.One, entry);
        files.Write(batch, Term.One, null, LogIndex.Zero);
    }

    private byte[] RandomBytes(int length)
    {
        var bytes = new byte[length];
        _random.Fill(bytes);
        return bytes;
    }

    private JournalFiles Open(FakeDisk disk, ILogStore log) =>
        JournalFiles.Open(disk.Root, Group, Incarnation.Random(_random), _random, log, out _, Sizes);
}
