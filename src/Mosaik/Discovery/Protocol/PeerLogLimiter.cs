using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

/// <summary>
/// Limits logging to one message per interval for each peer, and counts the suppressed messages. The table is cleared when it is full, so
/// forged peer ids cannot exhaust memory. Not thread-safe.
/// </summary>
internal sealed class PeerLogLimiter(TimeSpan interval, int capacity)
{
    private readonly Dictionary<PeerId, (TimeSpan At, int Suppressed)> _last = [];

    /// <summary>Returns whether a message may be logged and, if so, how many were suppressed since the last one.</summary>
    public bool TryPass(PeerId peer, TimeSpan now, out int suppressed)
    {
        suppressed = 0;
        if (_last.TryGetValue(peer, out var last))
        {
            if (now - last.At < interval)
            {
                _last[peer] = (last.At, last.Suppressed + 1);
                return false;
            }
            suppressed = last.Suppressed;
        }
        else if (_last.Count >= capacity)
        {
            _last.Clear();
        }
        _last[peer] = (now, 0);
        return true;
    }
}
