namespace Mosaik.Bench.LossyLinks;

/// <summary>
/// Emulates the network path between one sender and one receiver. Both directions are delayed. Toward the receiver, packets also suffer
/// random loss and pass a bottleneck whose tail-drop queue holds one round trip of data.
/// </summary>
internal sealed class EmulatedLink(double megabitsPerSecond, TimeSpan roundTrip, double loss, int seed)
{
    /// <summary>
    /// Smaller packets carry no bulk data. They are exempt from random loss, so that links with the same seed lose the same data packets.
    /// </summary>
    private const int MinDataPacketSize = 600;

    /// <summary>The first packets are exempt from random loss, because the handshake is not being measured.</summary>
    private const int LosslessPackets = 10;

    private readonly Random _random = new(seed);
    private TimeSpan _freeAt;
    private long _packets;

    /// <summary>Returns the packet's arrival time, or null if it is dropped.</summary>
    public TimeSpan? Transmit(TimeSpan now, int bytes, bool isToReceiver)
    {
        if (!isToReceiver)
            return now + (roundTrip / 2);
        if ((bytes >= MinDataPacketSize && ++_packets > LosslessPackets && _random.NextDouble() < loss) || _freeAt - now > roundTrip)
            return null;
        _freeAt = (_freeAt > now ? _freeAt : now) + TimeSpan.FromMicroseconds(bytes * 8 / megabitsPerSecond);
        return _freeAt + (roundTrip / 2);
    }
}
