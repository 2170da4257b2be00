namespace Mosaik.Diagnostics;

/// <summary>The current <see cref="ContactFault"/>s of a node, for health checks and watchers. Thread-safe.</summary>
/// <remarks>A fault is removed when the same attempt succeeds, or when it has not recurred for <see cref="Lifetime"/>.</remarks>
/// <param name="uptime">The node's clock.</param>
internal sealed class ContactFaults(Func<TimeSpan> uptime)
{
    /// <summary>Each kind has its own limit, so that unauthorized callers cannot displace the faults of configured peers.</summary>
    public const int MaxPerKind = 8;

    /// <summary>Longer than the longest pause between two attempts to reach a configured peer.</summary>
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

    /// <summary>Records that a fault has occurred now.</summary>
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
                _faults.RemoveAt(_faults.FindIndex(known => known.Kind == fault.Kind)); // the list is ordered by the last occurrence
            _faults.Add(fault with { FirstAt = earlier?.FirstAt ?? now, LastAt = now });
        }
    }

    /// <summary>Removes the faults that a successful attempt has disproved.</summary>
    public void Clear(Predicate<ContactFault> isResolved)
    {
        lock (_lock)
            _faults.RemoveAll(isResolved);
    }

    private void Expire(TimeSpan now) => _faults.RemoveAll(fault => now - fault.LastAt > Lifetime);
}
