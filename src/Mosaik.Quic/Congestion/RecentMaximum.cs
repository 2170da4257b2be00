namespace Mosaik.Quic.Congestion;

/// <summary>The largest value of the last rounds in which there were any.</summary>
internal sealed class RecentMaximum(int rounds)
{
    private readonly double[] _ofRound = new double[rounds];
    private long _round;
    private int _place;

    /// <summary>It; 0 before the first value.</summary>
    public double Value { get; private set; }

    /// <summary>Takes a value. The first of a round takes the place of the oldest round.</summary>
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
