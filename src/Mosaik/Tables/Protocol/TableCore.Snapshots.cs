using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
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
            Revision, Rows.Horizon, Time, Items: (uint)(Count + Rows.TombstoneCount), [.. _epochs],
            [.. _leases.Select(static lease => (lease.Key, lease.Value))]);
        return Sessions.Save().Append(PostcardSerializer.Default.Encode(header)).Concat(Outbox.Save())
            .Concat(EncodeChunks(Rows.Freeze())).Concat(EncodeChunks(Rows.FreezeTombstones()));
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
            var header = PostcardSerializer.Default.Decode<SavedTable>(
                chunks.TryDequeue(out var headerChunk) ? headerChunk.Span : [], PostcardForm.Canonical);
            Revision = header.Revision;
            Rows.Horizon = header.Horizon;
            Time = header.Time;
            _epochs = [.. header.Epochs];

            while (chunks.TryPeek(out var nextChunk) && nextChunk.Span is [TableOutbox.ChunkMarker, ..])
                Outbox.Load(chunks.Dequeue().Span);
            while (chunks.Count > 0)
                LoadRows(chunks.Dequeue().Span);
            foreach (var (owner, renewal) in header.Leases)
                _leases[owner] = renewal;
            Require(_epochs.Length > 0 && header.Items == Count + Rows.TombstoneCount);

            // Every session with a lease must own a row.
            Require(_leases.Keys.All(owner => Rows.FindOwnedRow(owner) is not null));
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
        Rows.Unload();
        Outbox = new TableOutbox();
    }

    private void LoadRows(ReadOnlySpan<byte> chunk)
    {
        foreach (var row in PostcardSerializer.Default.Decode<SavedRows>(chunk, PostcardForm.Canonical).Rows)
        {
            Require(row.Kind != TableChangeKind.Reset && row.Revision > 0 && row.Revision <= Revision);
            Require(new RowWrite(WriteKind.Set, row.SortKey, row.Content, LifetimeKind.Until, row.ExpiresAt).IsValid()); // a write's limits apply
            Store(TableItem.Create(row));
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
        writer.WriteUInt32((uint)rows.Count);
        foreach (var row in rows)
        {
            writer.WriteBytes(row.KeyBytes);
            writer.WriteBytes(row.Bytes);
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
