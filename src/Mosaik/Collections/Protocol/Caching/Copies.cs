namespace Mosaik.Collections.Protocol.Caching;

/// <summary>The other side of <see cref="Refill"/>: the copies that this node gives. Each has the keys of its first moment.</summary>
internal sealed class Copies(CacheSettings settings, CacheTable table)
{
    /// <summary>Further nodes ask again.</summary>
    private const int MaxCopies = 16;

    private const int MessagesPerPage = 8;

    private readonly List<Copy> _copies = [];

    public bool HasDue => _copies.Exists(static c => c.IsDue);

    public void OnRequest(ulong from, long page, long beat)
    {
        if (page == 0)
        {
            _copies.RemoveAll(c => c.To == from);
            if (_copies.Count < MaxCopies)
                _copies.Add(new Copy(from));
        }

        if (_copies.Find(c => c.To == from) is { } copy && copy.Page == page)
            (copy.IsDue, copy.AskedAt) = (true, beat);
    }

    public void OnBeat(long beat) => _copies.RemoveAll(c => beat - c.AskedAt > settings.SilenceBeats);

    /// <summary>The next page that was asked for, if any.</summary>
    public CachePage? TakeDue(TimeSpan now)
    {
        if (_copies.Find(static c => c.IsDue) is not { } copy)
            return null;
        var (keys, records) = (copy.Keys ??= table.Keys(), new List<CacheRecord>());
        for (var bytes = 0; bytes < MessagesPerPage * settings.MessageBytes && keys.TryDequeue(out var key); bytes += CacheRecord.Overhead)
        {
            if (table.Find(key) is not { } entry || !table.IsSound(entry, now))
                continue;
            records.Add(CacheRecord.Of(entry, now));
            bytes += records[^1].Bytes;
        }

        // To the back, so that several take turns.
        copy.IsDue = false;
        _copies.Remove(copy);
        if (keys.Count > 0)
            _copies.Add(copy);
        return new CachePage(copy.To, copy.Page++, keys.Count == 0, records);
    }

    private sealed class Copy(ulong to)
    {
        public ulong To => to;

        public Queue<byte[]>? Keys { get; set; }

        public long Page { get; set; }

        public long AskedAt { get; set; }

        public bool IsDue { get; set; }
    }
}
