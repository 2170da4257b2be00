using System.Runtime.CompilerServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol.Databases;
using PolyType;

namespace Mosaik.Tables.Protocol;

/// <content>
/// Saves and loads Raft snapshots (docs/protocol/tables.md#snapshots). A snapshot is a sequence of chunks, in this order: the client sessions,
/// one header, the outbox (jobs that have yet to reach their work queues), the rows, and the tombstones of removed rows.
/// <para>A session represents one writing process. It can own ephemeral rows, which are hidden (suspended) if its lease expires.</para>
/// </content>
internal sealed partial class TableCore
{
    private const int ChunkBytes = 64 * 1024;

    /// <summary>A local number that changes when a repair replaces the rows, which keeps their revisions. Running watches are then reset.</summary>
    public int RepairCount { get; set; }

    /// <summary>Takes a snapshot without copying any rows. Later commands do not affect the snapshot.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        var header = new SavedTable(
            Revision, isDatabase ? 0 : Rows.Horizon, Time, Items: (uint)Tables.Sum(CountItems), [.. _epochs],
            [.. _leases.Select(static lease => (lease.Key, lease.Value))]);
        return Sessions.Save().Append(PostcardSerializer.Default.Encode(header)).Concat(Outbox.Save())
            .Concat(isDatabase ? SaveTables() : SaveRows(Rows));
    }

    /// <inheritdoc cref="Load(Queue{ReadOnlyMemory{byte}}, LoadPipeline)"/>
    public void Load(Queue<ReadOnlyMemory<byte>> chunks) => Load(chunks, new LoadPipeline());

    /// <summary>
    /// Loads a snapshot into this instance, which must be new. Chunks are dequeued as they are read, so that their memory can be freed.
    /// </summary>
    /// <exception cref="InvalidDataException">The snapshot is malformed.</exception>
    public void Load(Queue<ReadOnlyMemory<byte>> chunks, LoadPipeline pipeline) => BeginLoad(pipeline).Consume(chunks);

    /// <summary>Starts to load a snapshot into this instance, which must be new, and which must be discarded unless the load completes.</summary>
    public SnapshotLoad BeginLoad(LoadPipeline pipeline)
    {
        var input = new StrongBox<ReadOnlyMemory<byte>?>();
        IEnumerable<ReadOnlyMemory<byte>> indexKeys = [];
        var steps = ReadSnapshot(input, pipeline, () => indexKeys).GetEnumerator();
        return new(Add: chunk => Advance(chunk), Complete: () => Advance(chunk: null)) { UseIndexKeys = keys => indexKeys = keys };

        void Advance(ReadOnlyMemory<byte>? chunk)
        {
            try
            {
                input.Value = chunk;
                steps.MoveNext();
            }
            catch (PostcardDecodeException error)
            {
                throw new InvalidDataException($"The snapshot of the table is malformed: {error.Message}", error);
            }
        }
    }

    public static void Require(bool isValid)
    {
        if (!isValid)
            throw new InvalidDataException("The snapshot of the table is incomplete, or has an invalid row.");
    }

    /// <summary>
    /// Releases the rows to free memory for an incoming snapshot. The client sessions and leases are kept, because this node still reads
    /// them when it submits writes.
    /// </summary>
    public void Unload()
    {
        Array.ForEach(Tables, static table => table.Unload());
        DiscardFrozenStates();
        Outbox = new TableOutbox();
    }

    private static long CountItems(TableRows table) => table.Count + table.TombstoneCount;

    private static T Decode<T>(ReadOnlyMemory<byte>? chunk)
    {
        Require(chunk is not null);
        return PostcardSerializer.Default.Decode<T>(chunk.GetValueOrDefault().Span, PostcardForm.Canonical);
    }

    private static IEnumerable<ReadOnlyMemory<byte>> SaveRows(TableRows table) => EncodeChunks(table.Freeze()).Concat(EncodeChunks(table.FreezeTombstones()));

    // Each table's definition is a chunk of its own, because all layouts together could exceed the size limit of a chunk.
    private IEnumerable<ReadOnlyMemory<byte>> SaveTables()
    {
        var definitions = Tables.Zip(Catalog.Tables, static (table, entry) => new SavedDefinition(
            entry, table.Horizon, (uint)CountItems(table),
            Array.ConvertAll(table.Indexes, static index => new SavedIndex(index.Definition.Encoded, index.Cursor, index.IsEnforced)))).ToList();
        return definitions.Select(static definition => (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(definition))
            .Prepend(PostcardSerializer.Default.Encode(new SavedCatalog(SavedCatalog.ChunkMarker, Catalog.Version, _skippedTo, (uint)Tables.Length)))
            .Concat(Array.ConvertAll(Tables, SaveRows).SelectMany(static chunks => chunks));
    }

    // A coroutine: each yield waits for the next chunk in the input, which is null at the end of the snapshot.
    private IEnumerable<Unit> ReadSnapshot(StrongBox<ReadOnlyMemory<byte>?> input, LoadPipeline pipeline, Func<IEnumerable<ReadOnlyMemory<byte>>> getIndexKeys)
    {
        while (!Sessions.LoadChunk(input.Value ?? throw SessionTable.CreateTruncationError()))
            yield return default;
        yield return default;
        var header = Decode<SavedTable>(input.Value);
        (Revision, Time, _epochs) = (header.Revision, header.Time, [.. header.Epochs]);
        yield return default;
        while (input.Value is { Span: [OutboxRows.ChunkMarker, ..] } outboxChunk)
        {
            Outbox.Load(outboxChunk.Span);
            yield return default;
        }

        (ulong Horizon, uint Items)[] contents = [(header.Horizon, header.Items)];
        if (isDatabase)
        {
            var catalog = Decode<SavedCatalog>(input.Value);
            Require(catalog is { Marker: SavedCatalog.ChunkMarker, TableCount: <= Catalog.MaxTables } && catalog.Version <= Revision);
            yield return default;
            var definitions = new SavedDefinition[catalog.TableCount];
            for (var i = 0; i < definitions.Length; i++)
            {
                definitions[i] = Decode<SavedDefinition>(input.Value);
                yield return default;
            }

            LoadCatalog(catalog, definitions);
            LoadIndexKeys(getIndexKeys(), pipeline);
            contents = Array.ConvertAll(definitions, static definition => (definition.Horizon, definition.Items));
        }

        List<TableLoader> loaders = [];
        foreach (var (table, (horizon, itemCount)) in Tables.Zip(contents))
        {
            table.Horizon = horizon;
            loaders.Add(new(table, Revision, pipeline));
            while (loaders[^1].ItemCount < itemCount && input.Value is { } chunk)
            {
                loaders[^1].Add(chunk);
                yield return default;
            }

            loaders[^1].StartBatch();
        }

        pipeline.Drain(); // first, because a malformed chunk explains a wrong number of chunks
        Require(input.Value is null && loaders.Zip(contents).All(static pair => pair.First.ItemCount >= pair.Second.Items));
        loaders.ForEach(static loader => loader.StartIndexes());
        pipeline.Drain();
        loaders.ForEach(static loader => loader.Complete());
        foreach (var (owner, renewal) in header.Leases)
            _leases[owner] = renewal;
        Require(_epochs.Length > 0 && header.Items == Tables.Sum(CountItems));

        // Every session with a lease must own a row.
        Require(_leases.Keys.All(OwnsRows));
    }

    private void LoadCatalog(SavedCatalog header, SavedDefinition[] definitions)
    {
        var tables = Array.ConvertAll(definitions, static definition => definition.Table);
        var indexes = definitions.SelectMany(static definition => definition.Indexes, static (_, index) => index.Definition);
        var catalog = Catalog.Apply(new TableCommand.Declare(ExpectedVersion: 0, tables, [.. indexes], Drops: []), header.Version);
        Require(catalog.FindProblem() is null && catalog.Tables.SequenceEqual(tables));
        SetCatalog(catalog);
        _skippedTo = header.SkippedTo;
        foreach (var (table, definition) in Tables.Zip(definitions))
        {
            Require(table.Indexes.Length == definition.Indexes.Length);
            foreach (var (index, saved) in table.Indexes.Zip(definition.Indexes))
            {
                Require(saved.Definition.AsSpan().SequenceEqual(index.Definition.Encoded));
                (index.Cursor, index.IsEnforced) = (saved.Cursor, saved.IsEnforced);
            }
        }
    }

    // Writes the format of SavedRows directly. A SavedRow would copy each row once more, and the garbage would delay writes.
    private static ReadOnlyMemory<byte> EncodeChunk(List<StoredItem> rows)
    {
        var writer = new PostcardWriter([]);
        Span<byte> buffer = stackalloc byte[StoredItem.BufferBytes];
        writer.WriteUInt32((uint)rows.Count);
        foreach (var item in rows)
        {
            var row = (TableItem)item;
            writer.WriteBytes(row.KeyBytes);
            writer.WriteBytes(row.GetBytes(buffer));
            writer.WriteUInt64(row.Revision);
            writer.WriteInt64(row.ExpiresAt);
            writer.WriteUInt64(row.Owner);
            writer.WriteUInt32((uint)row.Kind);
        }

        return writer.ToArrayAndDispose();
    }

    private static IEnumerable<ReadOnlyMemory<byte>> EncodeChunks(Tree<StoredItem> items) =>
        SplitIntoChunks(items, static row => ((TableItem)row).Size + Proposal.OverheadBytes).Select(EncodeChunk);

    // Each result is valid until the next one. Packed leaves stay packed.
    private static IEnumerable<List<StoredItem>> SplitIntoChunks(Tree<StoredItem> items, Func<StoredItem, int> getSize)
    {
        var chunk = new List<StoredItem>();
        var bytes = 0;
        var remainingCount = items.Count;
        foreach (var item in items.Peek())
        {
            chunk.Add(item);
            bytes += getSize(item);
            remainingCount--;
            if (remainingCount > 0 && bytes < ChunkBytes)
                continue;
            yield return chunk;
            chunk.Clear();
            bytes = 0;
        }
    }
}

/// <summary>
/// The header of a table's snapshot.
/// </summary>
/// <param name="Revision">The table's revision.</param>
/// <param name="Horizon">The revision up to which tombstones have been discarded.</param>
/// <param name="Time">The table's replicated clock.</param>
/// <param name="Items">The number of rows and tombstones that follow.</param>
/// <param name="Epochs">The range of revisions that each Raft term has assigned.</param>
/// <param name="Leases">Each session that owns rows, and the number of the batch that last renewed its lease.</param>
[GenerateShape]
internal sealed partial record SavedTable(ulong Revision, ulong Horizon, long Time, uint Items, Epoch[] Epochs, (ulong Owner, ulong Renewal)[] Leases);

[GenerateShape]
internal sealed partial record SavedRows(SavedRow[] Rows);

/// <summary>Precedes the definitions and the rows of a database's tables (docs/protocol/databases.md#snapshots).</summary>
[GenerateShape]
internal sealed partial record SavedCatalog(byte Marker, ulong Version, ulong SkippedTo, uint TableCount)
{
    public const byte ChunkMarker = OutboxRows.ChunkMarker + 1;
}

[GenerateShape]
internal sealed partial record SavedDefinition(CatalogTable Table, ulong Horizon, uint Items, SavedIndex[] Indexes);

internal sealed record SavedIndex(byte[] Definition, byte[]? Cursor, bool IsEnforced);
