using System.Text;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tests.Tables;

public sealed class DatabaseCoreTests
{
    // Commands and snapshots are stored, so these samples must stay readable in every release.
    private const string StoredLog =
        "0B0002057573657273027538046A736F6E045573657201070000056F74686572027538046A736F6E04557365720000000000 0A0101000100030009057CA4277C014F9F090C0"
        + "109097B2265223A227A227D00E80700096B7B1D0EDDAD6314010C0101097B2265223A2261227D03E80700096B7B1D0EDDAD6314020C0102097B2265223A2262227D00E80700 "
        + "0C9F9F85E0F784A9BE05 0B0101056F74686572027538046A736F6E0455736572000201016D02139F9F85E0F784A9BE05010100000001016500001394C6B5EDEDA1C7BD6B000"
        + "100000001016500000105 0DF9D8B0F8C888BF881901 0A0105000301085D525426EC72961101095D525426EC729611FF0005030009057CA4277C014F9F010C0101097B22652"
        + "23A2261227D00E8070009057CA4277C014F9F020C0102097B2265223A2262227D00E8070409057CA4277C014F9F0209057CA4277C014F9F030000000101FF000000010009057"
        + "CA4277C014F9F030C0103097B2265223A2261227D00E807000001030171110100000000000000000000000000000001000000";

    private const string StoredSnapshot =
        "020001010502180700000000000000119672EC26545280010000000000000001 8080E2C4F2A2990300D00F0403010000E8878080808040010080A0F1C2B1340006010105 00"
        + "017101000101D00F0101 01048080E2C4F2A2990302 057573657273027538046A736F6E045573657201070000030201139F9F85E0F784A9BE05010100000001016500000001"
        + " 056F74686572027538046A736F6E0455736572000201016D0102011394C6B5EDEDA1C7BD6B0001000000010165000001010200 0101010C0101097B2265223A2261227D0600"
        + "0001 0101020301020006000002 0201010C0101097B2265223A2261227D0200010101020C0102097B2265223A2262227D02000001";

    private static readonly TableLimits Limits = new(MaxTombstones: 20, MaxSweepRows: 4, MaxFeedChanges: 3);
    private static readonly CatalogTable Users = new("users", "u8", "json", "User", [7]), Other = new("other", "u8", "json", "User", []);
    private static readonly IndexDefinition Unique = CreateIndex(Users, isUnique: true), Plain = CreateIndex(Other, isUnique: false);

    private readonly List<ReadOnlyMemory<byte>> _log = [];
    private readonly TableCore _core = new(Limits, isDatabase: true);
    private long _time = 1000;

    public DatabaseCoreTests() => Declare([Users, Other]);

    private DatabaseState State => (DatabaseState)_core.Freeze();

    [Fact]
    public void The_stored_samples_keep_their_meaning()
    {
        WriteSample();
        Assert.True((StoredLog, StoredSnapshot) == (Hex(_log), Hex(_core.Save())), $"log={Hex(_log)}; snapshot={Hex(_core.Save())};");
        var loaded = Load([.. StoredSnapshot.Split(' ').Select(Convert.FromHexString)]);
        Assert.Equal((StoredSnapshot, 1), (Hex(loaded.Save()), ((DatabaseState)loaded.Freeze()).FindIndex(Plain.Id)!.EntryCount));
    }

    [Fact]
    public void Damaged_commands_and_snapshots_are_rejected_or_harmless()
    {
        WriteSample();
        var (random, snapshot) = (new Random(1), _core.Save().ToArray());
        for (var i = 0; i < 1500; i++)
        {
            var core = new TableCore(Limits, isDatabase: true);
            foreach (var command in DamageOne(_log).Where(static command => TableCommand.Decode(command.Span, isDatabase: true) is not null))
                core.Apply(command.Span, 1, 1000);
            var error = Record.Exception(() => Load(DamageOne(snapshot)));
            Assert.True(error is null or InvalidDataException, error?.ToString());
        }

        for (var count = 0; count < snapshot.Length; count++)
            Assert.Throws<InvalidDataException>(() => Load(snapshot[..count]));
        Assert.Null(TableCommand.Decode(_log[0].Span, isDatabase: false));
        Assert.Null(TableCommand.Decode(new TableCommand.Clear().Encode(), isDatabase: true));

        ReadOnlyMemory<byte>[] DamageOne(IEnumerable<ReadOnlyMemory<byte>> pieces)
        {
            var copies = pieces.Select(static piece => piece.ToArray()).ToArray();
            var bytes = copies[random.Next(copies.Length)];
            bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            return [.. copies];
        }
    }

    [Fact]
    public void Uniqueness_applies_to_the_net_effect_and_a_refusal_changes_nothing()
    {
        Declare(indexes: [Unique]);
        Assert.Null(Write(Set(1, "a"), Set(2, "b"), Set(3, null), Set(4, null)));
        Assert.Null(Write(Set(1, "b"), Set(2, "a")));
        Assert.Null(Write(Set(5, "a"), Set(5, "c"), Set(6, "b"), RemoveRange(1, 2)));
        var revision = _core.Revision;
        Assert.Equal(new Refusal(RefusalKind.Duplicate, Unique.Id), Write(Set(1, "x", Other), TableOutbox.CreateWrite("q", 1, [1]), Set(7, "a")));
        Assert.NotNull(Write(Set(7, "d"), Set(8, "d")));
        Assert.NotNull(Write(RemoveRange(0, 9), Set(7, "a"), Set(2, "a")));
        Proposal successor = new([WireKey.PredecessorApplied], [Set(9, "z")]);
        Assert.Equal([null, null], Batch(1, new([], [Set(7, "a")]), successor, successor)[1..]);
        Assert.Equal((revision, true), (_core.Revision, _core.Outbox.IsEmpty));
        Assert.Equal([null, 0, revision + 1], Batch(1, successor, new([], []), successor));
    }

    [Fact]
    public void A_unique_index_is_enforced_once_it_is_complete_and_has_no_duplicates()
    {
        Write(Set(1, "a"), Set(2, "a"));
        Declare(indexes: [Unique]);
        Assert.Equal(RefusalKind.Unavailable, Refusal.From(Batch(1, new Proposal([ReadIndex(0)], []))[0])?.Kind);
        Apply(_core.GetNextBuildCommand()!);
        Assert.Null(Write(Set(3, "a")));
        Assert.Equal(2, State.FindIndex(Unique.Id)!.FindDuplicates()!.Value.Second.KeyBytes[0]);
        var read = ReadIndex(3);
        Assert.Equal([0], Batch(1, new Proposal([read], [])));
        Write(Set(2, "b"), Set(3, "c"));
        Assert.Equal([null], Batch(1, new Proposal([read], [])));
        Assert.NotNull(Write(Set(4, "a")));

        ReadCondition ReadIndex(uint count) => WireKey.Prefix(Unique.Id, new ReadCondition([], [0xff], count, _core.Revision));
    }

    [Fact]
    public void Overdue_and_suspended_rows_give_up_their_unique_keys()
    {
        Declare(indexes: [Unique]);
        Batch(2, new Proposal([], [Set(1, "a", lifetime: LifetimeKind.Duration), Set(2, "b", lifetime: LifetimeKind.Process), Set(3, "c", lifetime: LifetimeKind.Process)]));
        Apply(new TableCommand.Revoke(2, _core.Leases[2]));
        _time += 500;
        Assert.Null(Write(Set(4, "a"), Set(5, "b")));
        Batch(2);
        Assert.Equal([3, 4, 5], GetRows(Users).Select(static row => (int)row.KeyBytes[0]));
        Assert.False(_core.HasSuspendedRows(2));
    }

    [Fact]
    public void Only_open_tables_accept_transactions_and_only_filling_tables_accept_copies()
    {
        Write(Set(1, "a", lifetime: LifetimeKind.Duration));
        var catalog = _core.Catalog;
        Declare([Users with { Access = TableAccess.Filling }]);
        Declare([new(Users.Name, "String", "json", "User", [])]);
        Apply(new TableCommand.Declare(catalog.Version + 1, [], [], [Users.Id]));
        Apply(new TableCommand.Copy(Set(2, "b")));
        Assert.Same(catalog, _core.Catalog);
        Declare([Users with { Access = TableAccess.Sealed }, Other with { Access = TableAccess.Filling }]);
        Apply(new TableCommand.ClearTable(Users.Id));
        Apply(new TableCommand.Copy(Set(2, "b", Other)));
        Assert.Equal((RefusalKind.Sealed, RefusalKind.Unavailable), (Write(Set(3, "c"))?.Kind, Write(Set(3, "c", Other))?.Kind));
        Assert.Equal((1, 1, long.MaxValue), (GetRows(Users).Count, GetRows(Other).Count, _core.NextExpiry));
        Declare(drops: [Users.Id]);
        Assert.Equal(new Refusal(RefusalKind.Unavailable, Users.Id), Write(Set(3, "c")));
    }

    [Fact]
    public void A_mass_removal_does_not_affect_a_neighbor()
    {
        Write([.. Enumerable.Range(0, 100).Select(static key => Set(key, "a", lifetime: LifetimeKind.Duration))]);
        _time++;
        Write(Set(1, "a", Other, LifetimeKind.Duration));
        _time += 500;
        Apply(new TableCommand.Expire());
        Assert.Empty(GetRows(Other));
        var neighbor = State.FindTable(Other.Id)!;
        Batch(1, WireKey.CreateClear(Users.Id));
        Assert.Same(neighbor, State.FindTable(Other.Id));
        Assert.Empty(State.FindCurrentTable(Other.Id)!.GetChangesAfter(neighbor.Checkpoint, null));
    }

    [Theory, InlineData(10), InlineData(100)]
    public void A_removed_range_leaves_no_entries_in_a_large_index(int count)
    {
        Declare(indexes: [Unique]);
        RowWrite[] writes = [.. Enumerable.Range(0, 750).Select(static i => Set(0, $"{i % 7}-{i}") with { SortKey = WireKey.Prefix(Users.Id, [(byte)(i / 3), (byte)(i % 3)]) })];
        Write(writes);
        Write(RemoveRange(5, 5 + count));
        Assert.Equal(750 - (3 * count), State.FindIndex(Unique.Id)!.Entries.Count);
        Assert.Null(Write(Set(251, "1-15")));
        Assert.NotNull(Write(Set(252, "0-14")));
    }

    [Theory, Slow, InlineData(1, 12), InlineData(2, 30), InlineData(3, 250)]
    public void Indexes_equal_a_rebuild_after_every_command(int seed, int keyCount)
    {
        var random = new Random(seed);
        for (var step = 0; step < 1000; step++)
        {
            var (follower, session, wasEnforced) = (Load(_core.Save()), (ulong)random.Next(1, 3), State.FindIndex(Unique.Id)?.IsEnforced);
            var version = _core.Catalog.Version;
            _time += random.Next(20);
            Apply(random.Next(300) switch
            {
                0 => new TableCommand.ClearTable(Users.Id),
                1 => new TableCommand.Declare(version, [], [], [Users.Id]),
                < 7 => new TableCommand.Declare(version, [], [], [Unique.Id, Plain.Id]),
                < 35 => new TableCommand.Declare(version, [Users], [Unique.Encoded, Plain.Encoded], []),
                < 80 => new TableCommand.BuildIndex(session == 1 ? Unique.Id : Plain.Id, (uint)keyCount / 5),
                < 90 => new TableCommand.Expire(),
                < 110 => new TableCommand.Revoke(session, _core.Leases.GetValueOrDefault(session)),
                _ => new TableCommand.BatchWithRanges(new(session, (ulong)step + 1, 0), [new([], [.. Enumerable.Range(0, random.Next(8)).Select(_ => CreateWrite())])]),
            });
            follower.Apply(_log[^1].Span, term: 1, _time);
            Assert.Equal(Hex(_core.Save()), Hex(follower.Save()));
            foreach (var (index, rebuilt) in State.Indexes.Zip(((DatabaseState)Load(_core.Save()).Freeze()).Indexes))
            {
                var rows = GetRows(index.Definition.IsUnique ? Users : Other);
                var indexed = rows.Take(index.IsComplete ? rows.Count : rebuilt.EntryCount).ToList();
                var tree = index.IsComplete ? index.Entries : _core.FindIndex(index.Definition.Id)!.GetEntries(new ReadCondition([], [0xff], 0, 0));
                var entries = Enumerable.Range(0, tree.Count).Select(i => tree[i].AsRow());
                Assert.True(indexed.OrderBy(row => Convert.ToHexString(index.Definition.GetKey(row.GetPart(1), out _)), StringComparer.Ordinal).SequenceEqual(entries));
                var values = indexed.Select(static row => Encoding.UTF8.GetString(row.GetPart(1))).Where(static json => json != """{"e":null}""").ToList();
                Assert.Equal(index.Definition.IsUnique ? values.Count - values.Distinct(StringComparer.Ordinal).Count() : 0, index.DuplicateCount);
                Assert.Equal(index.IsComplete && index.DuplicateCount == 0, index.IsReady);
                Assert.True(!index.IsComplete || (_core.IsReclaiming ? index.HeapBytes >= rebuilt.HeapBytes : index.HeapBytes == rebuilt.HeapBytes));
            }

            Assert.False(wasEnforced is true && State.FindIndex(Unique.Id) is { IsEnforced: false });
        }

        RowWrite CreateWrite() => (random.Next(12), random.Next(keyCount), random.Next(2) == 0 ? Users : Other) switch
        {
            (0, var key, var table) => RemoveRange(key, key + random.Next(6), table),
            ( < 3 and var kind, var key, var table) => WireKey.Prefix(table.Id, new RowWrite((WriteKind)kind, [(byte)key], [])),
            (var kind, var key, var table) => Set(key, kind == 3 ? null : new string('x', random.Next(90)), table, (LifetimeKind)random.Next(5)),
        };
    }

    private static IndexDefinition CreateIndex(CatalogTable table, bool isUnique) =>
        new(table.Id, isUnique, new IndexMember(IndexType.String, new IndexStep([(byte)'e'], [])));

    private static RowWrite Set(int key, string? email, CatalogTable? table = null, LifetimeKind lifetime = default)
    {
        var json = Encoding.UTF8.GetBytes(email is null ? """{"e":null}""" : $$"""{"e":"{{email}}"}""");
        return WireKey.Prefix((table ?? Users).Id, new RowWrite(WriteKind.Set, [(byte)key], TableItem.EncodeContent([(byte)key], json), lifetime, 500));
    }

    private static RowWrite RemoveRange(int from, int to, CatalogTable? table = null) =>
        WireKey.Prefix((table ?? Users).Id, new RowWrite(WriteKind.RemoveRange, [(byte)from], [(byte)to]));

    private static string Hex(IEnumerable<ReadOnlyMemory<byte>> pieces) => string.Join(' ', pieces.Select(static piece => Convert.ToHexString(piece.Span)));

    private static TableCore Load(IEnumerable<ReadOnlyMemory<byte>> chunks)
    {
        var core = new TableCore(Limits, isDatabase: true);
        core.Load(new(chunks));
        return core;
    }

    private void WriteSample()
    {
        Write(Set(9, "z"), Set(1, "a", Other, LifetimeKind.Process), Set(2, "b", Other));
        Apply(new TableCommand.ClearTable(Users.Id));
        Declare([Other with { Access = TableAccess.Sealed, Migration = "m" }], [Unique, Plain], [5]);
        Apply(new TableCommand.BuildIndex(Plain.Id, 1));
        Batch(
            1, new([WireKey.Prefix(Unique.Id, new ReadCondition([], [0xff], 0, 5))], [Set(1, "a"), Set(2, "b"), RemoveRange(2, 3)]),
            new([WireKey.PredecessorApplied], [Set(3, "a")]), new([], [TableOutbox.CreateWrite("q", 1, [1])]));
        _core.SkipNumbers(new(default, 1_800_000_000_000));
    }

    private List<TableItem> GetRows(CatalogTable table)
    {
        var rows = State.FindTable(table.Id)!.Items;
        return [.. Enumerable.Range(0, rows.Count).Select(i => rows[i].AsRow())];
    }

    private void Declare(CatalogTable[]? tables = null, IndexDefinition[]? indexes = null, ulong[]? drops = null) =>
        Apply(new TableCommand.Declare(_core.Catalog.Version, tables ?? [], Array.ConvertAll(indexes ?? [], static index => index.Encoded), drops ?? []));

    private Refusal? Write(params RowWrite[] writes) => Refusal.From(Assert.NotNull(Batch(1, new Proposal([], writes))[0]));

    private ulong?[] Batch(ulong session, params Proposal[] proposals)
    {
        var batch = new TableCommand.BatchWithRanges(new(session, (ulong)_log.Count, 0), proposals);
        Apply(batch);
        return [.. proposals.Select((_, i) => TableCore.ReadOutcome(_core.Sessions.FindReply(batch.Number)!, i))]; // the batch was applied
    }

    private void Apply(TableCommand command)
    {
        _log.Add(command.Encode());
        _core.Apply(_log[^1].Span, term: 1, _time);
    }
}
