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
internal sealed class MovePlan
{
    /// <summary>The timeout per address in the first round. It doubles each round.</summary>
    internal static readonly TimeSpan FirstPatience = TimeSpan.FromMilliseconds(250);

    internal static readonly TimeSpan LongestPatience = TimeSpan.FromSeconds(4);

    /// <summary>The delay after the first round. It doubles each round.</summary>
    internal static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(500);

    /// <summary>The maximum delay while the current path works.</summary>
    internal static readonly TimeSpan LongestPause = TimeSpan.FromMinutes(1);

    /// <summary>The maximum delay while the current path is unresponsive.</summary>
    internal static readonly TimeSpan LongestPauseInSilence = TimeSpan.FromSeconds(1);

    private readonly Queue<IPEndPoint> _round = new();
    private IReadOnlyList<IPEndPoint> _wanted = [];
    private bool _isSilent;
    private int _rounds;
    private TimeSpan _nextRoundAt;

    /// <summary>Updates the candidates and the path's state, and restarts the schedule if either changed.</summary>
    /// <param name="now">The time.</param>
    /// <param name="wanted">The addresses that would be better than the one in use, the best first.</param>
    /// <param name="isSilent">Whether the current path is unresponsive.</param>
    public void Update(TimeSpan now, IReadOnlyList<IPEndPoint> wanted, bool isSilent)
    {
        if (isSilent == _isSilent && wanted.Count == _wanted.Count && wanted.All(_wanted.Contains))
            return;
        _wanted = wanted;
        _isSilent = isSilent;
        Restart(now);
    }

    /// <summary>Restarts the schedule, for example after the local addresses changed.</summary>
    public void Restart(TimeSpan now)
    {
        _rounds = 0;
        _round.Clear();
        _nextRoundAt = now;
    }

    /// <summary>Dequeues the next address to try, if an attempt is due.</summary>
    /// <param name="now">The time.</param>
    /// <param name="address">The address.</param>
    /// <param name="patience">The timeout for the attempt.</param>
    public bool TryNext(TimeSpan now, out IPEndPoint? address, out TimeSpan patience)
    {
        if (_round.Count == 0 && _wanted.Count > 0 && now >= _nextRoundAt)
        {
            foreach (var each in _wanted)
                _round.Enqueue(each);
            _rounds++;
        }

        patience = Grow(FirstPatience, LongestPatience);
        if (!_round.TryDequeue(out address))
            return false;
        // The delay starts after the last attempt's timeout.
        _nextRoundAt = now + patience + Grow(FirstPause, _isSilent ? LongestPauseInSilence : LongestPause);
        return true;
    }

    private TimeSpan Grow(TimeSpan first, TimeSpan longest)
    {
        const int enough = 10; // enough to reach every limit
        var grown = first * (1 << Math.Clamp(_rounds - 1, 0, enough));
        return grown < longest ? grown : longest;
    }
}
