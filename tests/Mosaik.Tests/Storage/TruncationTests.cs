using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Storage;

/// <summary>docs/protocol/storage.md#truncated-segments, for segments that record their length and for those of earlier releases.</summary>
public sealed class TruncationTests
{
    private const int Block = JournalBlock.Size;

    private static readonly GroupId Group = GroupId.From("journal");
    private static readonly SegmentSizes Sizes = new(16 * Block, 128 * Block);

    private readonly SimulationRandom _random = new(1);

    /// <summary>15 batches of one block fill the first segment, 31 the second and 63 the third.</summary>
    [Theory]
    [InlineData(true, 12, 10), InlineData(true, 40, 10), InlineData(true, 60, 10), InlineData(true, 100, 10), InlineData(true, 20, 5000)]
    [InlineData(false, 12, 10), InlineData(false, 40, 10), InlineData(false, 60, 10), InlineData(false, 100, 10), InlineData(false, 20, 5000)]
    public void Every_truncation_that_loses_a_batch_is_detected(bool recordsLength, int batches, int entryBytes)
    {
        var (disk, last, end) = Write(recordsLength, Enumerable.Repeat(entryBytes, batches));
        var whole = Read(disk, last);
        for (var length = 0; length < (recordsLength ? whole.Length : end); length += Block / 2)
        {
            Replace(disk, last, whole.AsSpan(0, length));
            Assert.Contains(last, Assert.Throws<JournalDamagedException>(() => Open(disk).Dispose()).Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_journal_of_an_earlier_release_opens_wherever_it_ends()
    {
        for (var seed = 0; seed < 60; seed++)
        {
            int[] sizes = [.. Enumerable.Range(0, 1 + _random.NextBelow(60)).Select(_ => _random.NextBelow(25) == 0 ? _random.NextBelow(40 * Block) : 10)];
            var (disk, _, _) = Write(recordsLength: false, sizes, restartsEvery: 1 + _random.NextBelow(30));
            var log = new InMemoryLogStore();
            Open(disk, log).Dispose();
            Assert.Equal((ulong)sizes.Length, log.Last.Index.Value);
        }
    }

    [Fact]
    public void A_journal_of_an_earlier_release_opens_after_it_has_filled_the_disk()
    {
        var disk = new FakeDisk(_random) { Capacity = 2 * Sizes.MinBytes };
        using (var files = Open(disk.Root))
        {
            for (ulong index = 1; index <= 30; index++)
                Append(files, index, 10);
            Assert.Throws<IOException>(() => Append(files, 31, 10));
        }

        ForgetLengths(disk.Root);
        var log = new InMemoryLogStore();
        Open(disk.Root, log).Dispose();
        Assert.Equal(30UL, log.Last.Index.Value);
    }

    [Fact]
    public void A_segment_that_an_earlier_release_has_restored_opens_and_is_not_continued()
    {
        var (disk, last, end) = Write(recordsLength: false, [10, 10, 10]);
        Replace(disk, last, Read(disk, last).AsSpan(0, end));
        disk.Delete(Path.ChangeExtension(last, JournalFiles.MarkerExtension));

        using var files = Open(disk);
        Append(files, 4, 10);

        Assert.True(SegmentHeader.TryRead(Read(disk, files.EndPosition.Name), out var header));
        Assert.Equal((2UL, Sizes.MinBytes), (header.Number, header.Length));
    }

    private static void Append(JournalFiles files, ulong index, int bytes)
    {
        var batch = new JournalBatch();
        batch.Append(new LogIndex(index), Term.One, new byte[bytes]);
        files.Write(batch, Term.One, null, LogIndex.Zero);
        files.UpdateNewestMarker();
    }

    private static void ForgetLengths(IDisk disk)
    {
        foreach (var name in disk.ListFiles())
        {
            var bytes = Read(disk, name);
            if (!SegmentHeader.TryRead(bytes, out var header))
                continue;
            (header with { Length = 0 }).Write(bytes);
            Replace(disk, name, bytes);
        }
    }

    private static byte[] Read(IDisk disk, string name)
    {
        using var file = disk.OpenFile(name);
        var bytes = new byte[file.Length];
        file.Read(0, bytes);
        return bytes;
    }

    private static void Replace(IDisk disk, string name, ReadOnlySpan<byte> bytes)
    {
        using var file = disk.CreateFile(name);
        file.Write(0, bytes);
    }

    /// <summary>Writes one batch for each entry and prepares segments as a node does.</summary>
    private (IDisk Disk, string Last, int End) Write(bool recordsLength, IEnumerable<int> entries, int restartsEvery = int.MaxValue)
    {
        var (disk, index, end) = (new FakeDisk(_random).Root, 0UL, (Name: "", Block: 0));
        foreach (var session in entries.Chunk(restartsEvery))
        {
            using var files = Open(disk);
            foreach (var bytes in session)
            {
                Append(files, ++index, bytes);
                if (files.NextSegmentBytes is { } length && !disk.ListFiles().Contains(JournalFiles.PreallocatedName))
                    JournalFiles.PreallocateSegment(disk, length);
            }

            end = files.EndPosition;
        }

        if (!recordsLength)
            ForgetLengths(disk);
        return (disk, end.Name, end.Block * Block);
    }

    private JournalFiles Open(IDisk disk, ILogStore? log = null) =>
        JournalFiles.Open(disk, Group, Incarnation.Random(_random), _random, log ?? new InMemoryLogStore(), out _, Sizes);
}
