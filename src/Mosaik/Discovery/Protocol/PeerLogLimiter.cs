using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

/// <summary>
/// Limits an action, usually a log message, to once per interval for each peer, and counts the suppressed attempts. The table is cleared
/// when it is full, so forged peer ids cannot exhaust memory. Not thread-safe.
/// </summary>
internal sealed class PeerLogLimiter(TimeSpan interval, int capacity)
{
    private readonly Dictionary<PeerId, (TimeSpan At, int Suppressed)> _lastLogByPeer = [];

    /// <summary>Returns whether a message may be logged and, if so, how many were suppressed since the last one.</summary>
    public bool TryPass(PeerId peer, TimeSpan now, out int suppressedCount)
    {
        suppressedCount = 0;
        if (_lastLogByPeer.TryGetValue(peer, out var lastLog))
        {
            if (now - lastLog.At < interval)
            {
                _lastLogByPeer[peer] = (lastLog.At, lastLog.Suppressed + 1);
                return false;
            }
            suppressedCount = lastLog.Suppressed;
        }
        else if (_lastLogByPeer.Count >= capacity)
        {
            _lastLogByPeer.Clear();
        }
        _lastLogByPeer[peer] = (now, 0);
        return true;
    }
}
