namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Tracks job ids for deduplication. An id is retained while the job remains in any consumer group, and then for the duration of the
/// deduplication window.
/// </summary>
internal sealed class JobIds
{
    private readonly Dictionary<string, KnownId> _known = new(StringComparer.Ordinal);
    private readonly PriorityQueue<string, long> _expiring = new();

    public long Bytes { get; private set; }

    public static long BytesOf(string? id) => id is null ? 0 : JobLimits.Overhead + (2L * id.Length);

    public bool Contains(string id) => _known.ContainsKey(id);

    public void Add(KnownId entry)
    {
        _known.Add(entry.Id, entry);
        Bytes += BytesOf(entry.Id);
        if (entry.Copies == 0)
            _expiring.Enqueue(entry.Id, entry.Time);
    }

    /// <summary>Records that one consumer group no longer has the job.</summary>
    public void Release(string id, long now)
    {
        var entry = _known[id];
        _known[id] = entry.Copies > 1 ? entry with { Copies = entry.Copies - 1 } : entry with { Copies = 0, Time = now + entry.Time };
        if (entry.Copies == 1)
            _expiring.Enqueue(entry.Id, now + entry.Time);
    }

    public void Expire(long now)
    {
        while (_expiring.TryPeek(out var id, out var until) && until <= now)
        {
            _known.Remove(_expiring.Dequeue());
            Bytes -= BytesOf(id);
        }
    }

    public KnownId[] ToArray() => [.. _known.Values];
}

/// <summary>A job id that is retained for deduplication.</summary>
/// <param name="Id">The id.</param>
/// <param name="Copies">The number of consumer groups that still contain the job.</param>
/// <param name="Time">
/// The length of the deduplication window while <paramref name="Copies"/> is above zero; otherwise the time at which the id expires.
/// </param>
internal readonly record struct KnownId(string Id, int Copies, long Time);
