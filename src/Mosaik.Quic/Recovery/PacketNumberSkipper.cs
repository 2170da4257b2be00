namespace Mosaik.Quic.Recovery;

/// <summary>Skips packet numbers to detect optimistic ACK attacks (RFC 9000 §21.4).</summary>
/// <remarks>
/// One uniformly random packet number is skipped in each of the intervals [0, 64), [64, 128), [128, 256), and so on, so at most 57 numbers
/// are skipped. The skipped numbers are stored in ascending order, so checking an ACK range usually needs only the last few entries.
/// </remarks>
internal sealed class PacketNumberSkipper
{
    private const ulong FirstInterval = 64;

    private readonly RandomSource _random;
    private ulong[] _skipped = new ulong[4];
    private int _count;
    private ulong _intervalEnd = FirstInterval;
    private ulong _next;

    /// <summary>Chooses the first number to skip.</summary>
    public PacketNumberSkipper(RandomSource random)
    {
        _random = random;
        _next = random.NextBelow(FirstInterval);
    }

    /// <summary>The numbers skipped so far, ascending.</summary>
    public ReadOnlySpan<ulong> Skipped => _skipped.AsSpan(0, _count);

    /// <summary>Returns the first usable number at or above <paramref name="packetNumber"/>, and records any skipped numbers.</summary>
    public ulong NextUsable(ulong packetNumber)
    {
        while (packetNumber == _next)
        {
            if (_count == _skipped.Length)
                Array.Resize(ref _skipped, _count * 2);
            _skipped[_count++] = packetNumber++;
            var start = _intervalEnd;
            _intervalEnd = start * 2;
            _next = start + _random.NextBelow(_intervalEnd - start);
        }
        return packetNumber;
    }

    public bool ContainsSkipped(ulong smallest, ulong largest)
    {
        for (var i = _count - 1; i >= 0 && _skipped[i] >= smallest; i--)
        {
            if (_skipped[i] <= largest)
                return true;
        }
        return false;
    }
}
