using Mosaik.FileSystem.Driver;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Storage;

/// <summary>
/// Tests docs/protocol/storage.md on a real disk. The simulation <c>journal</c> covers power loss, failed flushes and corruption.
/// </summary>
public sealed class JournalTests : IDisposable
{
    private static readonly GroupId Group = GroupId.From("journal");
    private static readonly Incarnation LocalIncarnation = Incarnation.Random(new SimulationRandom(1));

    private readonly string _folder = Directory.CreateTempSubdirectory("mosaik-journal").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void Term_vote_log_and_lineage_are_restored()
    {
        var vote = new GroupMember(SecretKey.FromText("candidate").PeerId, LocalIncarnation);
        var lineage = UniqueId.From("founder");
        using (var files = Open(new InMemoryLogStore(), out var fresh))
        {
            Assert.True(fresh.IsEmpty);
            var batch = new JournalBatch();
            batch.Lineage(lineage, hasHadRustPeer: true);
            Append(batch, 1, 5);
            files.Write(batch, new Term(3), vote, new LogIndex(2));
            batch.Clear();
            batch.Truncate(new LogIndex(4));
            Append(batch, 4, 6);
            files.Write(batch, new Term(4), null, new LogIndex(3));
        }

        var log = new InMemoryLogStore();
        using var again = Open(log, out var restored);

        Assert.Equal((new Term(4), null, new LogIndex(3)), (restored.HardState.Term, restored.HardState.Vote, restored.HardState.CommitIndex));
        Assert.Equal((lineage, true), (restored.HardState.Lineage, restored.HardState.HasHadRustPeer));
        Assert.Equal([1, 2, 3, 4, 5, 6], log.GetRange(log.Available).Select(e => (int)e.Bytes.Span[0]));
    }

    [Fact]
    public void The_journal_resumes_from_the_latest_snapshot_and_keeps_only_two()
    {
        using (var files = Open(new InMemoryLogStore(), out _))
        {
            for (var state = 1; state <= 4; state++)
            {
                var batch = new JournalBatch();
                Append(batch, (10 * state) - 9, 10 * state);
                files.Write(batch, Term.One, null, new LogIndex((ulong)(10 * state)));
                Save(files, upTo: (10 * state) - 2, last: 10 * state);
            }
        }

        var names = new SystemDisk(_folder).ListFiles();
        Assert.Equal(2, names.Count(n => n.EndsWith(".state", StringComparison.Ordinal)));
        Assert.Equal(2, names.Count(n => n.EndsWith(".log", StringComparison.Ordinal)));

        var log = new InMemoryLogStore();
        using var again = Open(log, out var restored);
        Assert.Equal(new LogIndex(38), restored.Snapshot!.Header.Cursor.Index);
        Assert.Equal("state 38"u8, restored.Snapshot.Chunks.First().Span);
        Assert.Equal([39, 40], log.GetRange(log.Available).Select(e => (int)e.Bytes.Span[0]));
    }

    [Fact]
    public void A_folder_of_another_group_is_refused()
    {
        using (var files = Open(new InMemoryLogStore(), out _))
            files.Write(new JournalBatch(), Term.One, null, LogIndex.Zero);

        var thrown = Assert.ThrowsAny<IOException>(() => JournalFiles.Open(
            new SystemDisk(_folder), GroupId.From("another"), LocalIncarnation, new SimulationRandom(2), new InMemoryLogStore(), out _));

        Assert.Contains("belongs to group", thrown.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_batch_with_a_flipped_bit_is_rejected()
    {
        var random = new SimulationRandom(3);
        var batch = new JournalBatch();
        Append(batch, 1, 40);
        using (var files = Open(new InMemoryLogStore(), out _))
            files.Write(batch, Term.One, null, LogIndex.Zero);
        var bytes = File.ReadAllBytes(Path.Combine(_folder, "0000000000000001.log")).AsSpan(0, 2 * JournalBlock.Size).ToArray();
        Assert.True(SegmentHeader.TryRead(bytes, out var header));
        var size = BatchHeader.Length + 40;
        for (var i = 0; i < 10_000; i++)
        {
            var at = JournalBlock.Size + random.NextBelow(size);
            var bit = (byte)(1 << random.NextBelow(8));
            bytes[at] ^= bit;
            Assert.False(new SegmentReader(bytes, header).TryRead(out _, out _));
            bytes[at] ^= bit;
        }

        Assert.True(new SegmentReader(bytes, header).TryRead(out _, out _));
    }

    private static void Append(JournalBatch batch, int first, int last)
    {
        for (var i = first; i <= last; i++)
            batch.Append(new LogIndex((ulong)i), Term.One, new[] { (byte)i });
    }

    private JournalFiles Open(ILogStore log, out RestoredLog restored) =>
        JournalFiles.Open(new SystemDisk(_folder), Group, LocalIncarnation, new SimulationRandom(4), log, out restored);

    private void Save(JournalFiles files, int upTo, int last)
    {
        var cursor = new LogCursor(Term.One, new LogIndex((ulong)upTo));
        var rest = new JournalBatch();
        rest.StartAfterSnapshot(cursor);
        Append(rest, upTo + 1, last);
        using var state = new SnapshotWriter(new SystemDisk(_folder));
        state.Write(System.Text.Encoding.UTF8.GetBytes($"state {upTo}"));
        state.Complete();
        files.WriteCheckpoint(state, cursor, LogIndex.Zero, rest, Term.One, null, new LogIndex((ulong)last)).ForEach(files.Disk.Delete);
    }
}
