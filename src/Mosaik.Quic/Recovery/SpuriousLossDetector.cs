namespace Mosaik.Quic.Recovery;

/// <summary>
/// Tracks the packets whose loss reduced the congestion window. If all of them are later acknowledged, the loss was spurious and the
/// reduction can be undone (RFC 9438 §4.9).
/// </summary>
/// <remarks>
/// Call <see cref="Add"/> for each lost packet, then <see cref="EndBatch"/>. Call <see cref="OnRangeAcknowledged"/> for each acknowledged range.
/// </remarks>
internal sealed class SpuriousLossDetector
{
    /// <summary>The maximum number of lost packets tracked per reduction. If more packets are lost, the reduction cannot be undone.</summary>
    public const int Capacity = 32;

    private readonly ulong[] _lostPackets = new ulong[2 * Capacity];   // the current reduction's packets, then the batch being added
    private int _count;
    private int _batchCount;
    private bool _hasOverflowed;

    public void Add(ulong packetNumber)
    {
        if (_batchCount < Capacity)
            _lostPackets[_count + _batchCount] = packetNumber;
        _batchCount++;
    }

    /// <summary>
    /// Completes a batch of lost packets. If the batch caused a new window reduction (<paramref name="causedReduction"/>), it replaces the
    /// tracked packets. Otherwise it is added to them.
    /// </summary>
    public void EndBatch(bool causedReduction)
    {
        if (causedReduction)
        {
            _lostPackets.AsSpan(_count, Math.Min(_batchCount, Capacity)).CopyTo(_lostPackets);
            _count = 0;
            _hasOverflowed = false;
        }
        _hasOverflowed |= _count + _batchCount > Capacity;
        _count = Math.Min(_count + _batchCount, Capacity);
        _batchCount = 0;
    }

    /// <summary>Stops tracking, so that the current reduction is not undone.</summary>
    public void Clear() => (_count, _batchCount) = (0, 0);

    /// <summary>Removes acknowledged packets. Returns true if this removed the last lost packet.</summary>
    public bool OnRangeAcknowledged(ulong smallest, ulong largest)
    {
        if (_count == 0 || _hasOverflowed)
            return false;
        for (var i = _count - 1; i >= 0; i--)
        {
            if (_lostPackets[i] >= smallest && _lostPackets[i] <= largest)
                _lostPackets[i] = _lostPackets[--_count];
        }
        return _count == 0;
    }
}
