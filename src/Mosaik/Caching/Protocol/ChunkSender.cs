namespace Mosaik.Caching.Protocol;

/// <summary>
/// Sends large cache values in chunks, one value at a time. A small window limits the number of unacknowledged chunks, so other messages
/// never have to wait for a whole value to be sent.
/// </summary>
/// <remarks>
/// The recipients are the instances of this cache on other nodes.
/// A recipient must acknowledge chunks if it is connected in both directions (<c>IsMember</c>).
/// </remarks>
internal sealed class ChunkSender(CacheSettings settings, CacheTable table, RemoteWriterSet writers)
{
    private const int MaxChunksInFlight = 8;

    private readonly Queue<Transfer> _transfers = [];
    private readonly HashSet<(RemoteWriter? To, CacheVersion Version)> _queuedVersions = [];
    private readonly Queue<long> _writeSequences = []; // the nonzero WriteSequence values of the queued transfers, oldest first

    // A recipient acknowledges a chunk by echoing its message's Timestamp. Tick is the timer tick at which the chunk was sent.
    private readonly Queue<(RemoteWriter? To, long Timestamp, long Tick)> _inFlightChunks = [];
    private int _offset; // how many bytes of the first queued value have been sent

    public bool IsIdle => _transfers.Count == 0;

    /// <summary>
    /// The sequence number of the oldest local write whose value is still queued or in transit, or <c>long.MaxValue</c> if there is none.
    /// </summary>
    public long OldestWriteSequence => _writeSequences.TryPeek(out var number) ? number : long.MaxValue;

    /// <summary>The recipient of the next chunk, or null if it is for all nodes.</summary>
    public RemoteWriter? Recipient => _transfers.Peek().Recipient;

    public bool HasChunkToSend => _inFlightChunks.Count < MaxChunksInFlight && _transfers.TryPeek(out var transfer) && _offset < transfer.Length;

    /// <summary>Whether a value is already queued for a recipient, either individually or as a broadcast.</summary>
    public bool Contains(RemoteWriter recipient, CacheVersion version) =>
        _queuedVersions.Contains((null, version)) || _queuedVersions.Contains((recipient, version));

    /// <summary>
    /// Queues an entry's value for <paramref name="recipient"/>, or for all nodes if that is null. <paramref name="writeSequence"/> and
    /// <paramref name="lookupId"/> identify the write or lookup that waits for the transfer, and are 0 if there is none.
    /// </summary>
    /// <returns>False if the queue is full.</returns>
    public bool TryAdd(RemoteWriter? recipient, CacheEntry entry, long writeSequence = 0, long lookupId = 0)
    {
        if (_transfers.Count >= CacheSettings.MaxPendingCount)
            return false;
        if (!_queuedVersions.Add((recipient, entry.Version)))
            return true;
        var length = entry.Value!.Length; // callers pass only entries with a value
        _transfers.Enqueue(new Transfer(recipient, entry.Key, entry.Version, length, writeSequence, lookupId));
        if (writeSequence != 0)
            _writeSequences.Enqueue(writeSequence);
        recipient?.QueuedTransferCount += 1;
        return true;
    }

    /// <summary>
    /// Adds the next chunk to a message, or aborts the transfer if the value is no longer valid. <see cref="HasChunkToSend"/> must be true.
    /// </summary>
    public void AddChunk(CacheMessage message, long tick, TimeSpan now)
    {
        var transfer = _transfers.Peek();
        var isRecipientConnected = transfer.Recipient is null or { IsMember: true };
        var entry = isRecipientConnected ? table.Find(transfer.Key) : null;
        if (entry is not null && entry.Version == transfer.Version && table.CanServe(entry, now))
        {
            var length = Math.Min(settings.ChunkBytes, transfer.Length - _offset);
            var record = CacheRecord.FromEntry(entry, now) with { Value = entry.Value![_offset..(_offset + length)] }; // CanServe implies a value
            message.Chunk = new CacheChunk(record, _offset, transfer.Length);
            _offset += length;
        }
        else
        {
            _offset = transfer.Length; // abort by skipping the remaining chunks
        }

        // If a lookup requested the value, answer it with the last chunk. The response has no record, because the chunks carry the value.
        // Without a response, a requester that rejects the value would repeat its request indefinitely.
        if (_offset == transfer.Length && transfer is { LookupId: not 0, Recipient: { } requester } && message.Chunk is not null)
            message.LookupResponses.Add(new LookupResponse(requester.Id, transfer.LookupId, IsBusy: false, Record: null));
        message.IsAckRequested = true;
        _inFlightChunks.Enqueue((transfer.Recipient, message.Timestamp, tick));
    }

    /// <summary>Removes acknowledged chunks from the window, and starts the next value once the current value is fully acknowledged.</summary>
    public void AdvanceWindow()
    {
        while (_inFlightChunks.TryPeek(out var chunk) && !GetRecipientsWithoutAck(chunk.To, chunk.Timestamp).Any())
            _inFlightChunks.Dequeue();
        if (_inFlightChunks.Count > 0 || !_transfers.TryPeek(out var transfer) || _offset < transfer.Length)
            return;
        _transfers.Dequeue();
        _queuedVersions.Remove((transfer.Recipient, transfer.Version));
        if (transfer.WriteSequence != 0)
            _writeSequences.Dequeue();
        transfer.Recipient?.QueuedTransferCount -= 1;
        _offset = 0;
    }

    /// <summary>Disconnects the recipients that have stopped acknowledging chunks.</summary>
    public void OnTick(long tick)
    {
        if (!_inFlightChunks.TryPeek(out var chunk) || tick - chunk.Tick <= settings.ResponseTimeoutTicks)
            return;
        foreach (var writer in GetRecipientsWithoutAck(chunk.To, chunk.Timestamp))
            writer.DisconnectIfStalled(tick, settings.ResponseTimeoutTicks);
    }

    private IEnumerable<RemoteWriter> GetRecipientsWithoutAck(RemoteWriter? recipient, long sentTimestamp) =>
        writers.All.Where(writer => writer.IsMember
            && (recipient is null || recipient == writer)
            && writer.AckedTimestamp < sentTimestamp);

    private sealed record Transfer(RemoteWriter? Recipient, byte[] Key, CacheVersion Version, int Length, long WriteSequence, long LookupId);
}
