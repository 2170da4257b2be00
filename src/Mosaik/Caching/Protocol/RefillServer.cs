namespace Mosaik.Caching.Protocol;

/// <summary>
/// The sending side of a <see cref="Refill"/>, in which another node copies all values of this cache. The recipient requests the values in
/// pages, numbered from 0. Each copy covers the keys that existed when its first page was sent.
/// </summary>
/// <remarks>A <see cref="RemoteWriter"/> stands for the cache on another node.</remarks>
internal sealed class RefillServer(CacheSettings settings, CacheTable table, ChunkSender chunkSender)
{
    /// <summary>The maximum number of concurrent copies. Further requests are ignored, and their senders retry.</summary>
    private const int MaxCopies = 16;

    private const int PageToMessageSizeRatio = 8;

    private readonly List<CopySession> _copies = [];

    /// <summary>
    /// The node that should receive the next page, or null if no page is ready. Large values are sent separately in chunks, and the next
    /// page is held back until those transfers are complete.
    /// </summary>
    public RemoteWriter? NextRecipient => _copies.Find(static c => c.IsPageRequested && c.Recipient.QueuedTransferCount == 0)?.Recipient;

    public void OnRequest(RemoteWriter requester, long pageNumber, long tick)
    {
        if (pageNumber == 0)
        {
            _copies.RemoveAll(c => c.Recipient == requester);
            if (_copies.Count < MaxCopies)
                _copies.Add(new CopySession(requester));
        }

        if (_copies.Find(c => c.Recipient == requester) is not { } copy || copy.PageNumber != pageNumber)
            return;
        copy.IsPageRequested = true;
        copy.LastActivityTick = tick;
    }

    /// <summary>Abandons the copies whose recipients have stopped requesting pages. A running transfer of chunks counts as activity.</summary>
    public void OnTick(long tick)
    {
        foreach (var copy in _copies)
        {
            if (copy.Recipient.QueuedTransferCount > 0)
                copy.LastActivityTick = tick;
        }

        _copies.RemoveAll(c => tick - c.LastActivityTick > settings.SilenceTimeoutTicks);
    }

    /// <summary>Builds the page that a node has requested, or returns null if no page is ready for that node.</summary>
    public CachePage? BuildRequestedPage(RemoteWriter recipient, TimeSpan now)
    {
        if (_copies.Count == 0 || recipient.QueuedTransferCount > 0)
            return null;
        if (_copies.Find(c => c.IsPageRequested && c.Recipient == recipient) is not { } copy)
            return null;
        var keys = copy.RemainingKeys ??= table.GetKeys();
        var records = new List<CacheRecord>();
        var pageBytes = 0;
        while (pageBytes < PageToMessageSizeRatio * settings.TargetMessageBytes && keys.TryDequeue(out var key))
        {
            pageBytes += CacheRecord.OverheadBytes; // skipped keys count too, which bounds the work per page
            if (table.Find(key) is not { } entry || !table.CanServe(entry, now))
                continue;
            var record = CacheRecord.FromEntry(entry, now);
            var isSmall = entry.Value is { } value && value.Length <= settings.ChunkBytes;
            var isSentInChunks = !isSmall && chunkSender.TryAdd(recipient, entry);
            if (!isSentInChunks)
                records.Add(record);
            pageBytes += record.Bytes;
        }

        // Move the copy to the back, so that recipients are served round-robin.
        copy.IsPageRequested = false;
        _copies.Remove(copy);
        var isLast = keys.Count == 0 && recipient.QueuedTransferCount == 0;
        if (!isLast)
            _copies.Add(copy);
        return new CachePage(recipient.Id, copy.PageNumber++, isLast, records);
    }

    private sealed class CopySession(RemoteWriter recipient)
    {
        public RemoteWriter Recipient => recipient;

        public Queue<byte[]>? RemainingKeys { get; set; }

        public long PageNumber { get; set; }

        public long LastActivityTick { get; set; }

        public bool IsPageRequested { get; set; }
    }
}
