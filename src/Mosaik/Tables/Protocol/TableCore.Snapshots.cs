using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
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

    /// <summary>
    /// Loads a snapshot into this instance, which must be new. Chunks are dequeued as they are read, so that their memory can be freed.
    /// </summary>
    /// <exception cref="InvalidDataException">The snapshot is malformed.</exception>
    public void Load(Queue<ReadOnlyMemory<byte>> chunks)
    {
        try
        {
            for (var sessionChunkCount = LoadSessions(chunks); sessionChunkCount > 0; sessionChunkCount--)
                chunks.Dequeue();
            var header = DecodeNext<SavedTable>(chunks);
            Revision = header.Revision;
            Time = header.Time;
            _epochs = [.. header.Epochs];

            while (chunks.TryPeek(out var nextChunk) && nextChunk.Span is [TableOutbox.ChunkMarker, ..])
                Outbox.Load(chunks.Dequeue().Span);
            if (isDatabase)
                LoadTables(chunks);
            else
                LoadRows(Rows, header.Horizon, header.Items, chunks);
            foreach (var (owner, renewal) in header.Leases)
                _leases[owner] = renewal;
            Require(_epochs.Length > 0 && chunks.Count == 0 && header.Items == Tables.Sum(CountItems));

            // Every session with a lease must own a row.
            Require(_leases.Keys.All(OwnsRows));
        }
        catch (PostcardDecodeException error)
        {
            throw new InvalidDataException($"The snapshot of the table is malformed: {error.Message}", error);
        }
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

    private static T DecodeNext<T>(Queue<ReadOnlyMemory<byte>> chunks)
    {
        Require(chunks.Count > 0);
        return PostcardSerializer.Default.Decode<T>(chunks.Dequeue().Span, PostcardForm.Canonical);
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

    private void LoadTables(Queue<ReadOnlyMemory<byte>> chunks)
    {
        var header = DecodeNext<SavedCatalog>(chunks);
        Require(header is { Marker: SavedCatalog.ChunkMarker, TableCount: <= Catalog.MaxTables } && header.Version <= Revision);
        var definitions = Enumerable.Range(0, (int)header.TableCount).Select(_ => DecodeNext<SavedDefinition>(chunks)).ToArray();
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
                table.OnChanged?.Invoke();
            }

            LoadRows(table, definition.Horizon, definition.Items, chunks); // also creates the index entries
        }
    }

    private void LoadRows(TableRows table, ulong horizon, uint itemCount, Queue<ReadOnlyMemory<byte>> chunks)
    {
        table.Horizon = horizon;
        while (CountItems(table) < itemCount)
        {
            foreach (var row in DecodeNext<SavedRows>(chunks).Rows)
            {
                Require(row.Kind != TableChangeKind.Reset && row.Revision > 0 && row.Revision <= Revision);
                Require(new RowWrite(WriteKind.Set, row.SortKey, row.Content, LifetimeKind.Until, row.ExpiresAt).IsValid()); // a write's limits apply
                Store(table, TableItem.Create(row, table));
            }
        }
    }

    // Not inlined, because the temporary list would otherwise stay in the caller's stack frame and keep all chunks alive.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private int LoadSessions(Queue<ReadOnlyMemory<byte>> chunks) => Sessions.Load([.. chunks]);

    private static void Require(bool isValid)
    {
        if (!isValid)
            throw new InvalidDataException("The snapshot of the table is incomplete, or has an invalid row.");
    }

    // Writes the format of SavedRows directly. A SavedRow would copy each row once more, and the garbage would delay writes.
    private static byte[] EncodeChunk(List<TableItem> rows)
    {
        var writer = new PostcardWriter([]);
        Span<byte> buffer = stackalloc byte[StoredItem.BufferBytes];
        writer.WriteUInt32((uint)rows.Count);
        foreach (var row in rows)
        {
            writer.WriteBytes(row.KeyBytes);
            writer.WriteBytes(row.GetBytes(buffer));
            writer.WriteUInt64(row.Revision);
            writer.WriteInt64(row.ExpiresAt);
            writer.WriteUInt64(row.Owner);
            writer.WriteUInt32((uint)row.Kind);
        }

        return writer.ToArrayAndDispose();
    }

    private static IEnumerable<ReadOnlyMemory<byte>> EncodeChunks(Tree<StoredItem> items)
    {
        var rows = new List<TableItem>();
        var bytes = 0;
        var remainingCount = items.Count;
        foreach (var item in items)
        {
            var row = (TableItem)item;
            rows.Add(row);
            bytes += row.Size + Proposal.OverheadBytes;
            remainingCount--;
            if (remainingCount > 0 && bytes < ChunkBytes)
                continue;
            yield return EncodeChunk(rows);
            rows.Clear();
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
    public const byte ChunkMarker = TableOutbox.ChunkMarker + 1;
}

[GenerateShape]
internal sealed partial record SavedDefinition(CatalogTable Table, ulong Horizon, uint Items, SavedIndex[] Indexes);

internal sealed record SavedIndex(byte[] Definition, byte[]? Cursor, bool IsEnforced);
