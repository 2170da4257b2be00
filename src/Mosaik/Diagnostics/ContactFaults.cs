namespace Mosaik.Diagnostics;

/// <summary>Tracks the faults (usually misconfigurations) that keep this node from contacting peers, for health checks. Thread-safe.</summary>
/// <remarks>
/// A fault is removed when a retry of the failed operation succeeds, or when the fault has not recurred for <see cref="Lifetime"/>.
/// </remarks>
/// <param name="getUptime">The node's clock.</param>
internal sealed class ContactFaults(Func<TimeSpan> getUptime)
{
    /// <summary>Each kind has its own limit, so that unauthorized clients cannot evict the faults of configured peers.</summary>
    public const int MaxFaultsPerKind = 8;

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
                RemoveExpired(getUptime());
                return [.. _faults.OrderBy(static fault => fault.Kind).ThenBy(static fault => fault.Target, StringComparer.Ordinal)];
            }
        }
    }

    /// <summary>A peer that was recently refused for its release, or null. It may run any group, so this node must not start one beside it.</summary>
    public ContactFault? UnsupportedPeer => Current.FirstOrDefault(static fault => fault.Kind == ContactFaultKind.UnsupportedRelease);

    public void Report(ContactFault fault)
    {
        lock (_lock)
        {
            var now = getUptime();
            RemoveExpired(now);
            var existingFault = _faults.Find(entry => entry.Kind == fault.Kind && entry.Target == fault.Target);
            if (existingFault is not null)
                _faults.Remove(existingFault);
            else if (_faults.Count(entry => entry.Kind == fault.Kind) == MaxFaultsPerKind)
                _faults.RemoveAt(_faults.FindIndex(entry => entry.Kind == fault.Kind)); // evict the least recent fault of this kind
            _faults.Add(fault with { FirstSeenAt = existingFault?.FirstSeenAt ?? now, LastSeenAt = now });
        }
    }

    public void RemoveResolved(Predicate<ContactFault> isResolved)
    {
        lock (_lock)
            _faults.RemoveAll(isResolved);
    }

    private void RemoveExpired(TimeSpan now) => _faults.RemoveAll(fault => now - fault.LastSeenAt > Lifetime);
}
