namespace Mosaik.Bench.LongLines;

/// <summary>
/// The way between one sender and one receiver: delay in both directions, and towards the receiver random loss, then a bottleneck
/// whose queue holds one round trip and drops what comes beyond.
/// </summary>
internal sealed class Line(double megabitsPerSecond, TimeSpan roundTrip, double loss, int seed)
{
    /// <summary>Smaller packets are no data. They are not lost, so that lines with one seed lose the same packets of a transfer.</summary>
    private const int SmallestData = 600;

    /// <summary>The first packets arrive: a handshake is not what is compared.</summary>
    private const int Spared = 10;

    private readonly Random _random = new(seed);
    private TimeSpan _freeAt;
    private long _packets;

    /// <summary>When a packet arrives; null if it does not.</summary>
    public TimeSpan? Carry(TimeSpan now, int bytes, bool isToReceiver)
    {
        if (!isToReceiver)
            return now + (roundTrip / 2);
        if ((bytes >= SmallestData && ++_packets > Spared && _random.NextDouble() < loss) || _freeAt - now > roundTrip)
            return null;
        _freeAt = (_freeAt > now ? _freeAt : now) + TimeSpan.FromMicroseconds(bytes * 8 / megabitsPerSecond);
        return _freeAt + (roundTrip / 2);
    }
}
