namespace Mosaik.Quic.Congestion;

/// <summary>Tracks the largest sample in a sliding window of recent rounds. Rounds without samples do not advance the window.</summary>
internal sealed class WindowedMaxFilter(int roundCount)
{
    private readonly double[] _roundMaxima = new double[roundCount];
    private long _round;
    private int _index;

    /// <summary>The maximum, or 0 before the first sample.</summary>
    public double Value { get; private set; }

    /// <summary>Adds a sample. The first sample of a round evicts the oldest round.</summary>
    public void Add(long round, double value)
    {
        if (round != _round)
        {
            (_round, _index) = (round, (_index + 1) % _roundMaxima.Length);
            _roundMaxima[_index] = 0;
            Value = _roundMaxima.Max();
        }
        _roundMaxima[_index] = Math.Max(_roundMaxima[_index], value);
        Value = Math.Max(Value, value);
    }
}
