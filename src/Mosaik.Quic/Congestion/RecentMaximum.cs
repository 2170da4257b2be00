namespace Mosaik.Quic.Congestion;

/// <summary>A windowed maximum filter over the most recent rounds that had samples.</summary>
internal sealed class RecentMaximum(int rounds)
{
    private readonly double[] _ofRound = new double[rounds];
    private long _round;
    private int _place;

    /// <summary>The maximum, or 0 before the first sample.</summary>
    public double Value { get; private set; }

    /// <summary>Adds a sample. The first sample of a round evicts the oldest round.</summary>
    public void Add(long round, double value)
    {
        if (round != _round)
        {
            (_round, _place) = (round, (_place + 1) % _ofRound.Length);
            _ofRound[_place] = 0;
            Value = _ofRound.Max();
        }
        _ofRound[_place] = Math.Max(_ofRound[_place], value);
        Value = Math.Max(Value, value);
    }
}
