using System.Collections.Immutable;
using Mosaik.Postcard;
using PolyType;

namespace Mosaik.Jobs.Protocol.Outbox;

/// <summary>
/// The replicated part of a transactional outbox: stores committed jobs until their work queues accept them (docs/protocol/outbox.md). Each
/// job is an <see cref="OutboxRow"/>.
/// </summary>
/// <remarks>
/// <para>A forwarder reads a queue's oldest rows, enqueues the jobs, and acknowledges the rows, which deletes them.</para>
/// <para>Each queue has a cursor: a random id for this outbox, and a token that identifies the last acknowledged batch. An acknowledgement
/// is a compare-and-swap on the cursor, so a stale one has no effect.</para>
/// </remarks>
internal abstract class OutboxRows
{
    /// <summary>The first byte of the outbox's snapshot chunks. A chunk of ordinary table rows starts with a count that is never 0.</summary>
    public const byte ChunkMarker = 0;

    // The estimated heap size of a row's objects and its list node.
    private const int RowOverhead = 128;

    // A builder copies only the nodes that a reader has seen, whereas an immutable list would copy a path of its tree for each row.
    private readonly SortedDictionary<string, (OutboxCursor Cursor, ImmutableList<OutboxRow>.Builder Rows)> _queues = new(StringComparer.Ordinal);

    // If an acknowledgement names unknown rows or skips a batch, the outbox or the queue was probably restored from a backup. This records
    // the cursor of the last such acknowledgement per queue. It only causes a warning, and is not replicated.
    private readonly Dictionary<string, OutboxCursor> _cursorsAtDetectedRestore = new(StringComparer.Ordinal);

    public long HeapBytes { get; private set; }

    public bool IsEmpty => HeapBytes == 0;

    public bool HasQueues => _queues.Count > 0;

    public IEnumerable<string> Queues => _queues.Keys;

    /// <summary>Returns the rows with the given ids from a result of <see cref="Find"/>. That result is immutable, so the search needs no lock.</summary>
    public static OutboxPage? Select(string queue, (OutboxCursor Cursor, ImmutableList<OutboxRow> Rows)? state, HashSet<UInt128> ids) =>
        state is var (cursor, rows) && rows.Where(row => ids.Contains(row.Id)).Take(ids.Count).ToArray() is [_, ..] selectedRows
            ? new OutboxPage(queue, cursor, selectedRows)
            : null;

    public Dictionary<string, long> GetOldestJobTimes() => _queues.Where(static entry => entry.Value.Rows.Count > 0)
        .ToDictionary(static entry => entry.Key, static entry => entry.Value.Rows[0].CreatedAt, StringComparer.Ordinal);

    public List<(string Queue, ImmutableList<OutboxRow> Rows)> GetWaitingRows() =>
        [.. _queues.Where(static entry => entry.Value.Rows.Count > 0).Select(static entry => (entry.Key, entry.Value.Rows.ToImmutable()))];

    public bool WasRestoreDetected(OutboxAck ack) => _cursorsAtDetectedRestore.TryGetValue(ack.Queue, out var cursor) && cursor == ack.ExpectedCursor;

    public (OutboxCursor Cursor, ImmutableList<OutboxRow> Rows)? Find(string queue) =>
        _queues.TryGetValue(queue, out var state) ? (state.Cursor, state.Rows.ToImmutable()) : null;

    public OutboxPage? Read(string queue, int maxRows) =>
        _queues.TryGetValue(queue, out var state) && state.Rows.Count > 0 ? new(queue, state.Cursor, [.. state.Rows.Take(maxRows)]) : null;

    public List<OutboxPage> ReadAll() => [.. _queues.Select(static entry => new OutboxPage(entry.Key, entry.Value.Cursor, [.. entry.Value.Rows]))];

    public void Acknowledge(OutboxAck ack)
    {
        if (!_queues.TryGetValue(ack.Queue, out var state) || state.Cursor != ack.ExpectedCursor)
            return;

        // The acknowledged rows are the oldest rows unless they have overtaken blocked rows, so the search normally ends early.
        var ids = ack.Ids.ToHashSet();
        var deletedCount = 0;
        for (var index = 0; deletedCount < ids.Count && index < state.Rows.Count; index++)
        {
            var row = state.Rows[index];
            if (!ids.Contains(row.Id))
                continue;
            state.Rows.RemoveAt(index--);
            HeapBytes -= EstimateHeapBytes(row);
            deletedCount++;
        }

        _queues[ack.Queue] = (state.Cursor with { Token = ack.Token }, state.Rows);
        if (ack.IndicatesRestore(deletedCount))
            _cursorsAtDetectedRestore[ack.Queue] = ack.ExpectedCursor;
    }

    /// <summary>Takes a snapshot without copying any rows. An outbox that has never had a job has no chunks.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Save() =>
        _queues.Select(static entry => CreateChunks(entry.Key, entry.Value.Cursor, entry.Value.Rows.ToImmutable())).ToArray().SelectMany(static chunks => chunks);

    public void Load(ReadOnlySpan<byte> chunk)
    {
        var page = PostcardSerializer.Default.Decode<SavedOutbox>(chunk, PostcardForm.Canonical).Page;
        Append(page.Queue, page.Cursor, page.Rows);
    }

    protected void Append(string queue, OutboxCursor initialCursor, ReadOnlySpan<OutboxRow> rows)
    {
        if (!_queues.TryGetValue(queue, out var state))
            _queues[queue] = state = (initialCursor, ImmutableList.CreateBuilder<OutboxRow>());
        foreach (var row in rows)
        {
            state.Rows.Add(row);
            HeapBytes += EstimateHeapBytes(row);
        }
    }

    protected void ReplaceOldest(string queue, int count, OutboxRow[] rows)
    {
        var waitingRows = _queues[queue].Rows;
        HeapBytes += rows.Sum(EstimateHeapBytes) - waitingRows.Take(count).Sum(EstimateHeapBytes);
        waitingRows.RemoveRange(0, count);
        waitingRows.InsertRange(0, rows);
    }

    private static long EstimateHeapBytes(OutboxRow row) => RowOverhead + row.Job.Length;

    private static IEnumerable<ReadOnlyMemory<byte>> CreateChunks(string queue, OutboxCursor cursor, ImmutableList<OutboxRow> rows)
    {
        do
        {
            var count = OutboxPage.CountJobsThatFit(rows.Select(static row => row.Job.Length));
            yield return PostcardSerializer.Default.Encode(new SavedOutbox(ChunkMarker, new OutboxPage(queue, cursor, [.. rows.Take(count)])));
            rows = rows.RemoveRange(0, count);
        }
        while (!rows.IsEmpty);
    }
}

/// <summary>A snapshot chunk with the cursor of a queue and some of the queue's rows.</summary>
[GenerateShape]
internal sealed partial record SavedOutbox(byte Marker, OutboxPage Page);
