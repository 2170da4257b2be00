namespace Mosaik.Discovery.Protocol.Bootstrap;

/// <summary>How often a node looks for others in the DHT: often while it has no neighbor, less so the longer that is in vain.</summary>
internal sealed class PollPace(TimeSpan often, Func<double> random)
{
    private const int PollsInVain = 24;

    private readonly TimeSpan _rarely = often * 12;
    private int _inVain;

    /// <summary>A time and up to a third of it, so that nodes that start together do not go on together.</summary>
    public static TimeSpan Jittered(TimeSpan time, Func<double> random) => time * (1 + (random() / 3));

    /// <summary>How long to wait after a poll.</summary>
    /// <param name="isAlone">Whether the node has no neighbor.</param>
    /// <param name="hasFound">Whether the poll brought a node that was not known.</param>
    public TimeSpan Next(bool isAlone, bool hasFound)
    {
        _inVain = isAlone && !hasFound ? _inVain + 1 : 0;
        var pause = often * Math.Pow(2, Math.Clamp(_inVain - PollsInVain, 0, 4));
        return Jittered(isAlone && pause < _rarely ? pause : _rarely, random);
    }
}
