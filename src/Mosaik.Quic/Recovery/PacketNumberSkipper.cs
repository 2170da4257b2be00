using System.Runtime.InteropServices;

namespace Mosaik.Quic.Recovery;

/// <summary>Skips packet numbers to detect optimistic ACK attacks (RFC 9000 §21.4).</summary>
/// <remarks>
/// One uniformly random packet number is skipped in each of the intervals [0, 64), [64, 128), [128, 256), and so on, so at most 57 numbers
/// are skipped. The skipped numbers are stored in ascending order, so checking an ACK range usually needs only the last few entries.
/// </remarks>
internal sealed class PacketNumberSkipper(RandomSource random)
{
    private const ulong FirstInterval = 64;

    private readonly List<ulong> _skippedNumbers = new(4);
    private ulong _intervalEnd = FirstInterval;
    private ulong _nextNumberToSkip = random.NextBelow(FirstInterval);

    /// <summary>The numbers skipped so far, ascending.</summary>
    public ReadOnlySpan<ulong> SkippedNumbers => CollectionsMarshal.AsSpan(_skippedNumbers);

    /// <summary>Returns the first usable number at or above <paramref name="packetNumber"/>, and records any skipped numbers.</summary>
    public ulong AdvancePastSkipped(ulong packetNumber)
    {
        while (packetNumber == _nextNumberToSkip)
        {
            _skippedNumbers.Add(packetNumber++);
            var start = _intervalEnd;
            _intervalEnd = start * 2;
            _nextNumberToSkip = start + random.NextBelow(_intervalEnd - start);
        }
        return packetNumber;
    }

    public bool ContainsSkipped(ulong smallest, ulong largest)
    {
        for (var i = _skippedNumbers.Count - 1; i >= 0 && _skippedNumbers[i] >= smallest; i--)
        {
            if (_skippedNumbers[i] <= largest)
                return true;
        }
        return false;
    }
}
