using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tests.Tables;

/// <summary>Sort keys, commands and snapshots are stored, so the samples here must stay readable in every release.</summary>
public sealed class TableFormatTests
{
    private const string StoredKey = "61000100007DFED4810581018101810588089F7FF5F7B580000001112233445566778899AABBCCDDFEFEFEFF0000";

    private const string StoredLog = "04000109040109012A00E807 05 00070100010201010000000101010105000204000101040101012A00E807000102040102012A01E807"
        + "000103040103012A03E807000104040104012A02E80700 00080100010003000105040105012A03E80702010200040001010100000000 "
        + "01 020801 0306";

    private const string StoredSnapshot = "02000207010108040000000000000008010208050000000000000001 0600D00F0602010000E88780808080400100010701 0201020401"
        + "02012A04B81700010103040103012A03000701 04010903010900020000020101030101000400000201040301040005000003010504010"
        + "5012A06000803";

    private static readonly TableCommand[] Log =
    [
        new TableCommand.Copy(Set(9)),
        new TableCommand.Clear(),
        Batch(7, [ReadCondition.FromKey([1], 0), new([1], [5], 0, 2)], Set(1), Set(2, LifetimeKind.Duration), Set(3, LifetimeKind.Process), Set(4, LifetimeKind.Until)),
        Batch(8, [], Set(5, LifetimeKind.Process), new(WriteKind.Touch, [2], [], LifetimeKind.Unchanged), new(WriteKind.Remove, [1], [])),
        new TableCommand.Expire(),
        new TableCommand.Revoke(8, 1),
        new TableCommand.Release(6),
    ];

    [Fact]
    public void The_stored_samples_keep_their_meaning()
    {
        var key = SortKey(("a\0", -300, 5UL, (bool?)true, DayOfWeek.Friday, DateTimeOffset.UnixEpoch, new Guid("00112233-4455-6677-8899-aabbccddfeff")));
        var (log, snapshot) = (Hex(Log.Select(static command => (ReadOnlyMemory<byte>)command.Encode())), Hex(Replay(Log).Save()));
        Assert.Equal((StoredKey, StoredLog, StoredSnapshot), (Convert.ToHexString(key), log, snapshot));

        var loaded = new TableCore(TableLimits.Default);
        loaded.Load(new([.. StoredSnapshot.Split(' ').Select(Convert.FromHexString)]));
        Assert.Equal((StoredSnapshot, 2, 1500L, true), (Hex(loaded.Save()), loaded.Count, loaded.NextExpiry, loaded.HasSuspendedRows(8)));
    }

    [Fact]
    public void Damaged_commands_and_snapshots_are_rejected_or_harmless()
    {
        var (random, table, snapshot) = (new Random(1), Replay(Log), Replay(Log).Save().ToArray());
        for (var i = 0; i < 100_000; i++)
        {
            if (Damage(Log[i % Log.Length].Encode()) is var command && TableCommand.Decode(command, isDatabase: false) is not null)
                table.Apply(command, 1, i);
        }

        for (var i = 0; i < 2000; i++)
        {
            var error = Record.Exception(() => new TableCore(TableLimits.Default).Load(new([.. snapshot.Select((piece, at) => at == i % 4 ? Damage(piece.ToArray()) : piece)])));
            Assert.True(error is null or InvalidDataException, error?.ToString());
        }

        for (var pieces = 0; pieces < snapshot.Length; pieces++)
            Assert.Throws<InvalidDataException>(() => new TableCore(TableLimits.Default).Load(new(snapshot[..pieces])));

        byte[] Damage(byte[] bytes)
        {
            bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            return random.Next(5) == 0 ? bytes[..random.Next(bytes.Length)] : bytes;
        }
    }

    [Fact]
    public void The_batch_reader_accepts_the_same_bytes_as_the_serializer()
    {
        var job = new RowWrite(WriteKind.Enqueue, [1], new byte[TableOutbox.RowIdBytes + 1]);
        var withJob = new TableCommand.BatchWithJobs(new(7, 1, 0), [new([new([1], [2], TableLimits.MaxTransactionRows, 0)], [job]), new([], [], 300)]);
        var withRange = new TableCommand.BatchWithRanges(new(7, 1, 0), [new([new([1], [2], 20_000, ReadCondition.AnyRevision)], [new(WriteKind.RemoveRange, [1], [2])])]);
        Assert.Equal("0A07010001010101010102A09C01FFFFFFFFFFFFFFFFFF01010401010102000000", Convert.ToHexString(withRange.Encode()));
        foreach (var batch in (byte[][])[Log[2].Encode(), Log[3].Encode(), withJob.Encode(), withRange.Encode()])
        {
            for (var i = 0; i < batch.Length; i++)
            {
                Compare(batch[..i]);
                for (var value = 0; value <= byte.MaxValue; value++)
                {
                    Compare([.. batch[..i], (byte)value, .. batch[(i + 1)..]]);
                    Compare([.. batch[..i], (byte)value, .. batch[i..]]);
                }
            }
        }

        static void Compare(byte[] bytes)
        {
            var isValid = PostcardSerializer.Default.TryDecode<TableCommand>(bytes, out var command, PostcardForm.Canonical).IsSuccess && command switch
            {
                TableCommand.BatchWithRanges batch => IsWithinLimits(batch.Number, batch.Proposals),
                TableCommand.IBatch batch when batch.Proposals.Any(static proposal => proposal.NeedsRangeLevel()) => false,
                TableCommand.Batch batch => IsWithinLimits(batch.Number, batch.Proposals) && !batch.HasJobs(),
                TableCommand.BatchWithJobs batch => IsWithinLimits(batch.Number, batch.Proposals),
                _ => false,
            };
            Assert.True(isValid == EncodedProposal.IsValidBatch(bytes), Convert.ToHexString(bytes));
        }

        static bool IsWithinLimits(CommandNumber number, Proposal[] proposals) => number.Session != 0
            && proposals.All(static proposal => proposal.CountReadRows() <= TableLimits.MaxTransactionRows && proposal.Writes.All(static write => write.IsValid()));
    }

    [Fact]
    public void A_checkpoint_from_after_a_backup_resets_the_feed_of_the_restored_table()
    {
        var (early, late, restored) = (Replay(Log[..3]).Freeze().Checkpoint, Replay(Log).Freeze().Checkpoint, Replay(Log[..3]));
        Assert.True(Resets(restored, late));
        for (byte key = 10; key < 30; key++)
            restored.Apply(new TableCommand.Copy(Set(key)).Encode(), term: 2, time: 2000);
        Assert.Equal((false, true), (Resets(restored, early), Resets(restored, late)));
        Assert.True(Resets(Replay(Log, time: 1001), early));

        static bool Resets(TableCore table, TableCheckpoint after) => table.Freeze().GetChangesAfter(after, null).Any(static change => change.Row is null);
    }

    [Theory, InlineData(1), InlineData(7), InlineData(7, true)]
    public void A_paged_feed_gets_through_a_large_transaction_behind_the_horizon(int page, bool isRestored = false)
    {
        var table = new TableCore(TableLimits.Default with { MaxTombstones = 5 });
        if (isRestored)
            table.SkipNumbers(new(default, 1_800_000_000_000));
        table.Apply(Batch(1, [], [.. Enumerable.Range(0, 100).Select(static key => Set((byte)key))]).Encode(), term: 1, time: 1000);
        for (byte key = 90; key < 100; key++)
            Remove(key);
        var (copy, checkpoint, resets) = (new SortedSet<byte>(), default(TableCheckpoint), 0);
        for (var call = 0; call < 110 / page; call++)
        {
            foreach (var (row, next) in table.Freeze().GetChangesAfter(TableCheckpoint.Parse(checkpoint.Token), null).Take(page))
            {
                (checkpoint, resets) = (next, resets + (row is null ? 1 : 0));
                _ = row is not null && (row.Kind == TableChangeKind.Set ? copy.Add(row.KeyBytes[0]) : copy.Remove(row.KeyBytes[0]));
            }

            if (call is 3 or 5)
                Remove(call == 3 ? (byte)0 : (byte)89);
        }

        Assert.Equal((1, table.Freeze().Checkpoint), (resets, checkpoint));
        Assert.Equal(Enumerable.Range(1, 88).Select(static key => (byte)key), copy);
        Assert.Equal(9UL, TableCheckpoint.Parse(new TableCheckpoint(1, 16_000_000, 5, scanStart: 9, remainingCount: 9999).Token).ScanStart);
        var wide = TableCheckpoint.Parse(new TableCheckpoint(ulong.MaxValue, (1UL << 52) + 16_000_000, 5, scanStart: 1UL << 52, remainingCount: 9999).Token);
        Assert.Equal((1UL << 52, 5UL, 9999, true), (wide.ScanStart, wide.DeliveredRevision, wide.RemainingCount, wide.IsFromEpoch(ulong.MaxValue)));

        void Remove(byte key) => table.Apply(Batch(key + 2UL, [], new RowWrite(WriteKind.Remove, [key], [], default, 0)).Encode(), term: 1, time: 1000);
    }

    [Fact]
    public void Sort_keys_have_the_order_of_their_keys()
    {
        Ascend(long.MinValue, -65_537, -257, -256, -2, -1, 0, 1, 255, 256, long.MaxValue);
        Ascend(UInt128.Zero, ulong.MaxValue, UInt128.MaxValue);
        Ascend("", "\0", "\0\0", "\u0001", "Z", "a", "a\0", "a/10", "a/2", "ä", "😀");
        Ascend<byte[]>([], [0], [0, 255], [1], [253, 255], [254], [254, 255], [255], [255, 0]);
        Ascend<(string, int?)>(("a", null), ("a", -1), ("a", 2), ("a", 10), ("a\0", 0), ("ab", 0));
        Ascend(DateTime.UnixEpoch.AddDays(-1), DateTime.UnixEpoch, DateTime.UnixEpoch.AddTicks(1));
        Ascend((new DateOnly(2020, 1, 2), TimeOnly.MaxValue, TimeSpan.Zero, 'b'), (new DateOnly(2020, 2, 1), TimeOnly.MinValue, TimeSpan.Zero, 'a'));
        Ascend([.. Enumerable.Range(0, 100).Select(static i => new Guid(UniqueId.From($"{i}").AsSpan()[..16])).Order()]);
        Ascend([.. Enumerable.Range(0, 10).Select(static i => (UniqueId.From($"{i / 5}"), SecretKey.FromText($"{i}").PeerId)).Order()]);
    }

    private static void Ascend<T>(params T[] keys) =>
        Assert.All(keys.Zip(keys.Skip(1)), static pair => Assert.True(SortKey(pair.First).AsSpan().SequenceCompareTo(SortKey(pair.Second)) < 0));

    private static byte[] SortKey<T>(T key) => TableKeyEncoder.Create<T>().EncodeBound(CanonicalCodec<T>.Instance.Encode(key)).SortKey;

    private static string Hex(IEnumerable<ReadOnlyMemory<byte>> pieces) => string.Join(' ', pieces.Select(static piece => Convert.ToHexString(piece.Span)));

    private static RowWrite Set(byte key, LifetimeKind lifetime = default) => new(WriteKind.Set, [key], TableItem.EncodeContent([key], [42]), lifetime, 500);

    private static TableCommand.Batch Batch(ulong session, ReadCondition[] conditions, params RowWrite[] writes) =>
        new(new CommandNumber(session, 1, 0), [new Proposal(conditions, writes)]);

    private static TableCore Replay(TableCommand[] log, long time = 1000)
    {
        var table = new TableCore(TableLimits.Default);
        foreach (var command in log)
            table.Apply(command.Encode(), term: 1, time);
        return table;
    }
}
