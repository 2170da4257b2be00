namespace Mosaik.Discovery.Protocol.Bootstrap;

/// <summary>
/// Computes the DHT polling interval. A node without gossip neighbors polls at the minimum interval, which doubles with each poll after 24
/// polls have found no peer. A node with neighbors polls at the maximum, which is 12 times the minimum.
/// </summary>
internal sealed class DhtPollBackoff(TimeSpan minInterval, Func<double> random)
{
    private const int EmptyPollsBeforeBackoff = 24;

    private readonly TimeSpan _maxInterval = minInterval * 12;
    private int _emptyPollCount;

    /// <summary>Lengthens a delay randomly by up to a third, so that nodes that start together do not stay synchronized.</summary>
    public static TimeSpan AddJitter(TimeSpan time, Func<double> random) => time * (1 + (random() / 3));

    /// <summary>How long to wait after a poll.</summary>
    /// <param name="isIsolated">Whether the node has no neighbor.</param>
    /// <param name="hasFoundPeer">Whether the poll found a new node.</param>
    public TimeSpan GetNextDelay(bool isIsolated, bool hasFoundPeer)
    {
        _emptyPollCount = isIsolated && !hasFoundPeer ? _emptyPollCount + 1 : 0;
        var delay = minInterval * Math.Pow(2, Math.Clamp(_emptyPollCount - EmptyPollsBeforeBackoff, 0, 4));
        return AddJitter(isIsolated && delay < _maxInterval ? delay : _maxInterval, random);
    }
}
