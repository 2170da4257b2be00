using Mosaik.Groups;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Journal;

/// <summary>Sparse segments, and batches that are written in chunks.</summary>
public sealed class LargeBatchTests
{
    private const int Block = JournalBlock.Size, Large = 30 * Block;

    private static readonly SegmentSizes Sizes = new(16 * Block, 256 * Block) { LargeBatch = 2 * Block };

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
                batch.KnownPeers([PeerId.FromRawUnchecked(RandomBytes(PeerId.Length))]);
            var header = new BatchHeader(Salt: 5, Number: 6, Covers: 1, BodyLength: 0, new Term(7), Vote: null, new LogIndex(8));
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
        while (files.SegmentNumber < 3)
        {
            Append(files, log, Large);
            Assert.Null(files.NextSegmentBytes);
        }

        Assert.Equal(files.Size + (3 * Block), disk.Used);
        while (files.SegmentNumber < 4)
            Append(files, log, 10);
        Assert.Equal(files.Size + (2 * Block) + Sizes.Largest, disk.Used);
    }

    [Theory]
    [InlineData(Large), InlineData(300 * Block)]
    public void A_full_disk_inside_a_sparse_segment_loses_only_the_failed_batch(int batchBytes)
    {
        var (disk, log) = (new FakeDisk(_random), new InMemoryLogStore());
        using (var files = Open(disk, log))
        {
            Append(files, log, Large);
            disk.Capacity = disk.Used + (batchBytes / 2);
            Assert.True(disk.Root.IsFull(Assert.Throws<IOException>(() => Append(files, new InMemoryLogStore(), batchBytes))));
        }

        var reopened = new InMemoryLogStore();
        using (var files = Open(disk, reopened))
        {
            Assert.Equal(EntriesOf(log), EntriesOf(reopened));
            disk.Capacity = long.MaxValue;
            Append(files, log, 10);
            Append(files, log, batchBytes);
        }

        disk.Cut();
        reopened = new InMemoryLogStore();
        Open(disk, reopened).Dispose();
        Assert.Equal(EntriesOf(log), EntriesOf(reopened));
    }

    private static string[] EntriesOf(InMemoryLogStore log) => [.. log.GetRange(log.Available).Select(static entry => Convert.ToHexString(entry.Bytes.Span))];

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
        JournalFiles.Open(disk.Root, GroupId.From("journal"), Incarnation.Random(_random), _random, log, out _, Sizes);
}
