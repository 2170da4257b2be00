using System.Net;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// Schedules the path migration attempts of one connection: from a relay to any direct address of the peer, and from an unresponsive path
/// to the peer's other addresses.
/// </summary>
/// <remarks>
/// <para>The class performs no I/O: the owner reports the candidate addresses and polls for the next attempt.</para> <para>One address is
/// tried at a time. The first round uses a short timeout, because a nearby peer responds quickly and there may be many addresses. Later
/// rounds use longer timeouts and delays. A change of candidates restarts the schedule.</para>
/// </remarks>
internal sealed class MigrationSchedule
{
    /// <summary>The timeout per address in the first round. It doubles each round.</summary>
    internal static readonly TimeSpan InitialTimeout = TimeSpan.FromMilliseconds(250);

    internal static readonly TimeSpan MaxTimeout = TimeSpan.FromSeconds(4);

    /// <summary>The delay after the first round. It doubles each round.</summary>
    internal static readonly TimeSpan InitialDelay = TimeSpan.FromMilliseconds(500);

    /// <summary>The maximum delay while the current path works.</summary>
    internal static readonly TimeSpan MaxDelay = TimeSpan.FromMinutes(1);

    /// <summary>The maximum delay while the current path is unresponsive.</summary>
    internal static readonly TimeSpan MaxDelayWhenUnresponsive = TimeSpan.FromSeconds(1);

    private readonly Queue<IPEndPoint> _remainingCandidates = new();
    private IReadOnlyList<IPEndPoint> _candidates = [];
    private bool _isUnresponsive;
    private int _roundCount;
    private TimeSpan _nextRoundAt;

    /// <summary>Updates the candidates and the path's state, and restarts the schedule if either changed.</summary>
    /// <param name="now">The time.</param>
    /// <param name="candidates">The addresses that are preferable to the current path, best first.</param>
    /// <param name="isUnresponsive">Whether the current path is unresponsive.</param>
    public void Update(TimeSpan now, IReadOnlyList<IPEndPoint> candidates, bool isUnresponsive)
    {
        if (isUnresponsive == _isUnresponsive && candidates.Count == _candidates.Count && candidates.All(_candidates.Contains))
            return;
        _candidates = candidates;
        _isUnresponsive = isUnresponsive;
        Restart(now);
    }

    /// <summary>Restarts the schedule, for example after the local addresses changed.</summary>
    public void Restart(TimeSpan now)
    {
        _roundCount = 0;
        _remainingCandidates.Clear();
        _nextRoundAt = now;
    }

    /// <summary>Dequeues the next address to try, if an attempt is due.</summary>
    public bool TryGetNextAttempt(TimeSpan now, out IPEndPoint? address, out TimeSpan timeout)
    {
        if (_remainingCandidates.Count == 0 && _candidates.Count > 0 && now >= _nextRoundAt)
        {
            foreach (var candidate in _candidates)
                _remainingCandidates.Enqueue(candidate);
            _roundCount++;
        }

        timeout = GetBackoff(InitialTimeout, MaxTimeout);
        if (!_remainingCandidates.TryDequeue(out address))
            return false;
        // The delay starts after the last attempt's timeout.
        _nextRoundAt = now + timeout + GetBackoff(InitialDelay, _isUnresponsive ? MaxDelayWhenUnresponsive : MaxDelay);
        return true;
    }

    private TimeSpan GetBackoff(TimeSpan initial, TimeSpan max)
    {
        const int maxDoublings = 10; // enough to reach every limit
        var backoff = initial * (1 << Math.Clamp(_roundCount - 1, 0, maxDoublings));
        return backoff < max ? backoff : max;
    }
}
