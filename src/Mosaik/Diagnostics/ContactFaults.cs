namespace Mosaik.Diagnostics;

/// <summary>Tracks a node's current <see cref="ContactFault"/>s for health checks and monitoring. Thread-safe.</summary>
/// <remarks>
/// A fault is removed when a retry of the failed operation succeeds, or when the fault has not recurred for <see cref="Lifetime"/>.
/// </remarks>
/// <param name="uptime">The node's clock.</param>
internal sealed class ContactFaults(Func<TimeSpan> uptime)
{
    /// <summary>Each kind has its own limit, so that unauthorized clients cannot evict the faults of configured peers.</summary>
    public const int MaxPerKind = 8;

    /// <summary>Exceeds the longest retry interval for a configured peer, so that a fault does not expire between attempts.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(90);

    private readonly Lock _lock = new();
    private readonly List<ContactFault> _faults = [];

    /// <summary>The current faults, ordered by kind and target.</summary>
    public IReadOnlyList<ContactFault> Current
    {
        get
        {
            lock (_lock)
            {
                Expire(uptime());
                return [.. _faults.OrderBy(static fault => fault.Kind).ThenBy(static fault => fault.Target, StringComparer.Ordinal)];
            }
        }
    }

    public void Report(ContactFault fault)
    {
        lock (_lock)
        {
            var now = uptime();
            Expire(now);
            var earlier = _faults.Find(known => known.Kind == fault.Kind && known.Target == fault.Target);
            if (earlier is not null)
                _faults.Remove(earlier);
            else if (_faults.Count(known => known.Kind == fault.Kind) == MaxPerKind)
                _faults.RemoveAt(_faults.FindIndex(known => known.Kind == fault.Kind)); // evict the least recent fault of this kind
            _faults.Add(fault with { FirstAt = earlier?.FirstAt ?? now, LastAt = now });
        }
    }

    public void Clear(Predicate<ContactFault> isResolved)
    {
        lock (_lock)
            _faults.RemoveAll(isResolved);
    }

    private void Expire(TimeSpan now) => _faults.RemoveAll(fault => now - fault.LastAt > Lifetime);
}
