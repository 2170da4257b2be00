namespace Mosaik.Caching.Protocol;

/// <summary>
/// Sends large values in chunks, one value at a time. A small window limits the number of unacknowledged chunks, so other messages never
/// have to wait for a whole value to be sent.
/// </summary>
internal sealed class ChunkSender(CacheSettings settings, CacheTable table, WriterSet writers)
{
    private const int Window = 8;

    private readonly Queue<Transfer> _queue = [];
    private readonly HashSet<(Writer? To, CacheVersion Version)> _queued = [];
    private readonly Queue<long> _writes = [];
    private readonly Queue<(Writer? To, long Clock, long Tick)> _inFlight = [];
    private int _offset;

    public bool IsIdle => _queue.Count == 0;

    /// <summary>
    /// The sequence number of the oldest local write whose value is still queued or in transit, or <c>long.MaxValue</c> if there is none.
    /// </summary>
    public long OldestWrite => _writes.TryPeek(out var number) ? number : long.MaxValue;

    /// <summary>The recipient of the next chunk, or null if it is for all nodes.</summary>
    public Writer? Recipient => _queue.Peek().To;

    public bool HasDue => _inFlight.Count < Window && _queue.TryPeek(out var transfer) && _offset < transfer.Length;

    /// <summary>Whether a value is already queued for a recipient, either individually or as a broadcast.</summary>
    public bool Contains(Writer to, CacheVersion version) => _queued.Contains((null, version)) || _queued.Contains((to, version));

    /// <summary>Queues the value of an entry.</summary>
    /// <param name="to">The recipient, or null for all nodes.</param>
    /// <param name="entry">The entry, which must have a value.</param>
    /// <param name="write">The sequence number of the write that stored the value, or 0 if no write waits for the transfer.</param>
    /// <param name="lookupId">The id of the lookup that requested the value, or 0 if there is none.</param>
    /// <returns>False if the queue is full.</returns>
    public bool TryAdd(Writer? to, CacheEntry entry, long write = 0, long lookupId = 0)
    {
        if (_queue.Count >= CacheSettings.MaxPending)
            return false;
        if (!_queued.Add((to, entry.Version)))
            return true;
        _queue.Enqueue(new Transfer(to, entry.Key, entry.Version, entry.Value!.Length, write, lookupId)); // callers pass only entries with a value
        if (write != 0)
            _writes.Enqueue(write);
        to?.QueuedTransfers += 1;
        return true;
    }

    /// <summary>
    /// Adds the next chunk to a message, or aborts the transfer if the value is no longer valid. <see cref="HasDue"/> must be true.
    /// </summary>
    public void AddChunk(CacheMessage message, long tick, TimeSpan now)
    {
        var transfer = _queue.Peek();
        if (table.Find(transfer.Key) is { } entry && entry.Version == transfer.Version && table.CanServe(entry, now) && transfer.To?.IsMember != false)
        {
            var length = Math.Min(settings.ChunkBytes, transfer.Length - _offset);
            message.Chunk = new CacheChunk(CacheRecord.Of(entry, now) with { Value = entry.Value![_offset..(_offset + length)] }, _offset, transfer.Length); // CanServe implies a value
            _offset += length;
        }
        else
        {
            _offset = transfer.Length;
        }

        // Send a lookup response with the last chunk. Otherwise, a requester that rejects the value would repeat its request indefinitely.
        if (_offset == transfer.Length && transfer is { LookupId: not 0, To: { } requester } && message.Chunk is not null)
            message.LookupResponses.Add(new LookupResponse(requester.Id, transfer.LookupId, IsBusy: false, null));
        message.WantsAck = true;
        _inFlight.Enqueue((transfer.To, message.Clock, tick));
    }

    /// <summary>Removes acknowledged chunks from the window, and starts the next value once the current value is fully acknowledged.</summary>
    public void Advance()
    {
        while (_inFlight.TryPeek(out var chunk) && !Lagging(chunk.To, chunk.Clock).Any())
            _inFlight.Dequeue();
        if (_inFlight.Count > 0 || !_queue.TryPeek(out var transfer) || _offset < transfer.Length)
            return;
        _queue.Dequeue();
        _queued.Remove((transfer.To, transfer.Version));
        if (transfer.Write != 0)
            _writes.Dequeue();
        transfer.To?.QueuedTransfers -= 1;
        _offset = 0;
    }

    /// <summary>Times out the members that have stopped acknowledging chunks.</summary>
    public void OnTick(long tick)
    {
        if (!_inFlight.TryPeek(out var chunk) || tick - chunk.Tick <= settings.ResponseTicks)
            return;
        foreach (var writer in Lagging(chunk.To, chunk.Clock))
            writer.SuspectIfStalled(tick, settings.ResponseTicks);
    }

    private IEnumerable<Writer> Lagging(Writer? to, long clock) =>
        writers.All.Where(w => w is { IsMember: true, IsExtended: true } && (to is null || to == w) && w.Echo < clock);

    private sealed record Transfer(Writer? To, byte[] Key, CacheVersion Version, int Length, long Write, long LookupId);
}
