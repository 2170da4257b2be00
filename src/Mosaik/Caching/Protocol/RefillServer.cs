namespace Mosaik.Caching.Protocol;

/// <summary>
/// Serves pages of values to other nodes that are copying this cache (<see cref="Refill"/>). Each copy covers the keys that existed when
/// its first page was sent.
/// </summary>
internal sealed class RefillServer(CacheSettings settings, CacheTable table, ChunkSender transfers)
{
    /// <summary>The maximum number of concurrent copies. Further requests are ignored, and their senders retry.</summary>
    private const int MaxCopies = 16;

    private const int MessagesPerPage = 8;

    private readonly List<Copy> _copies = [];

    /// <summary>
    /// The node that should receive the next page, or null if no page is ready. Large values are sent separately in chunks, and the next
    /// page is held back until those transfers are complete.
    /// </summary>
    public Writer? Recipient => _copies.Find(static c => c.IsDue && c.To.QueuedTransfers == 0)?.To;

    public void OnRequest(Writer from, long page, long tick)
    {
        if (page == 0)
        {
            _copies.RemoveAll(c => c.To == from);
            if (_copies.Count < MaxCopies)
                _copies.Add(new Copy(from));
        }

        if (_copies.Find(c => c.To == from) is { } copy && copy.Page == page)
            (copy.IsDue, copy.RequestedAt) = (true, tick);
    }

    public void OnTick(long tick)
    {
        foreach (var copy in _copies)
        {
            if (copy.To.QueuedTransfers > 0)
                copy.RequestedAt = tick;
        }

        _copies.RemoveAll(c => tick - c.RequestedAt > settings.SilenceTicks);
    }

    /// <summary>Builds the page that a node has requested, or returns null if no page is ready for that node.</summary>
    public CachePage? TakeDue(Writer to, TimeSpan now)
    {
        if (_copies.Count == 0 || to.QueuedTransfers > 0 || _copies.Find(c => c.IsDue && c.To == to) is not { } copy)
            return null;
        var (keys, records) = (copy.Keys ??= table.Keys(), new List<CacheRecord>());
        for (var bytes = 0; bytes < MessagesPerPage * settings.MessageBytes && keys.TryDequeue(out var key); bytes += CacheRecord.Overhead)
        {
            if (table.Find(key) is not { } entry || !table.CanServe(entry, now))
                continue;
            var record = CacheRecord.Of(entry, now);
            if (!to.IsExtended || entry.Value?.Length <= settings.ChunkBytes || !transfers.TryAdd(to, entry))
                records.Add(record);
            bytes += record.Bytes;
        }

        // Move the copy to the back, so that recipients are served round-robin.
        copy.IsDue = false;
        _copies.Remove(copy);
        var isLast = keys.Count == 0 && to.QueuedTransfers == 0;
        if (!isLast)
            _copies.Add(copy);
        return new CachePage(to.Id, copy.Page++, isLast, records);
    }

    private sealed class Copy(Writer to)
    {
        public Writer To => to;

        public Queue<byte[]>? Keys { get; set; }

        public long Page { get; set; }

        public long RequestedAt { get; set; }

        public bool IsDue { get; set; }
    }
}
