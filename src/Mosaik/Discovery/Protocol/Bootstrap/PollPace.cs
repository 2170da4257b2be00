namespace Mosaik.Discovery.Protocol.Bootstrap;

/// <summary>
/// Computes the DHT polling interval. It is short while the node is isolated, and backs off after many polls that find no peer.
/// </summary>
internal sealed class PollPace(TimeSpan often, Func<double> random)
{
    private const int PollsInVain = 24;

    private readonly TimeSpan _rarely = often * 12;
    private int _inVain;

    /// <summary>Adds up to a third as jitter, so that nodes that start together do not stay synchronized.</summary>
    public static TimeSpan Jittered(TimeSpan time, Func<double> random) => time * (1 + (random() / 3));

    /// <summary>How long to wait after a poll.</summary>
    /// <param name="isAlone">Whether the node has no neighbor.</param>
    /// <param name="hasFound">Whether the poll found a new node.</param>
    public TimeSpan Next(bool isAlone, bool hasFound)
    {
        _inVain = isAlone && !hasFound ? _inVain + 1 : 0;
        var pause = often * Math.Pow(2, Math.Clamp(_inVain - PollsInVain, 0, 4));
        return Jittered(isAlone && pause < _rarely ? pause : _rarely, random);
    }
}
