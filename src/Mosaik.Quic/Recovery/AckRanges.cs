using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Recovery;

/// <summary>Stores the received packet numbers of one packet number space as ranges, for writing ACK frames.</summary>
/// <remarks>
/// <para>A fixed array holds up to <see cref="MaxRanges"/> disjoint, non-adjacent ranges, newest first as in ACK frames. Most packets
/// arrive in order and extend the first range. A full array drops its oldest range, which at worst causes a retransmission. A separate
/// window detects duplicates, so dropping a range never lets a packet be processed twice.</para> <para>Call <see cref="TryAdd"/> after
/// authenticating a packet and before processing its frames. Call <see cref="RemoveThrough"/> when the peer acknowledges one of our ACK
/// frames (RFC 9000 §13.2.4).</para>
/// </remarks>
internal sealed class AckRanges
{
    public const int MaxRanges = 64;

    private readonly PacketNumberRange[] _ranges = new PacketNumberRange[MaxRanges];
    private DuplicateWindow _duplicateWindow;

    public int Count { get; private set; }

    /// <summary>The largest number ever received, or null. Removing ranges does not change it.</summary>
    public ulong? Largest { get; private set; }

    /// <summary>The ranges, newest first; valid until the next change.</summary>
    public ReadOnlySpan<PacketNumberRange> NewestFirst => _ranges.AsSpan(0, Count);

    /// <summary>Whether a packet number was already received or is too old to be checked.</summary>
    public bool IsDuplicate(ulong packetNumber) => _duplicateWindow.IsDuplicate(packetNumber);

    /// <summary>Records a received packet. Returns false for a duplicate, which the caller must discard.</summary>
    public bool TryAdd(ulong packetNumber)
    {
        if (!_duplicateWindow.TryAdd(packetNumber))
            return false;
        if (Largest is null || packetNumber > Largest)
            Largest = packetNumber;
        Insert(packetNumber);
        return true;
    }

    /// <summary>Removes all numbers up to and including <paramref name="packetNumber"/>.</summary>
    public void RemoveThrough(ulong packetNumber)
    {
        while (Count > 0 && _ranges[Count - 1].Largest <= packetNumber)
            Count--;
        if (Count > 0 && _ranges[Count - 1].Smallest <= packetNumber)
            _ranges[Count - 1] = _ranges[Count - 1] with { Smallest = packetNumber + 1 };
    }

    private void Insert(ulong packetNumber)
    {
        var index = 0;     // the first range that starts at or below the number
        while (index < Count && _ranges[index].Smallest > packetNumber)
            index++;

        var joinsLower = index < Count && _ranges[index].Largest + 1 >= packetNumber;
        var joinsUpper = index > 0 && _ranges[index - 1].Smallest == packetNumber + 1;
        if (joinsLower && joinsUpper)
        {
            _ranges[index - 1] = new(_ranges[index].Smallest, _ranges[index - 1].Largest);
            _ranges.AsSpan((index + 1)..Count).CopyTo(_ranges.AsSpan(index));
            Count--;
        }
        else if (joinsLower)
        {
            _ranges[index] = _ranges[index] with { Largest = packetNumber };
        }
        else if (joinsUpper)
        {
            _ranges[index - 1] = _ranges[index - 1] with { Smallest = packetNumber };
        }
        else
        {
            if (index == MaxRanges)
                return;     // the array is full, and this would be its oldest range
            var retainedCount = Math.Min(Count, MaxRanges - 1);
            _ranges.AsSpan(index..retainedCount).CopyTo(_ranges.AsSpan(index + 1));
            _ranges[index] = new(packetNumber, packetNumber);
            Count = retainedCount + 1;
        }
    }
}
