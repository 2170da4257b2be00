namespace Mosaik.Quic.Streams;

/// <summary>Holds outgoing stream or CRYPTO data from when it is written until it is acknowledged.</summary>
/// <remarks>
/// <para>Each byte is acknowledged, in flight, lost or unsent. Two range sets track the bytes that were lost and the bytes that were
/// acknowledged out of order. All other bytes between <see cref="AcknowledgedEnd"/> and <see cref="SentEnd"/> are in flight. Without loss
/// or reordering both sets stay empty, and an ACK only advances an offset.</para> <para>To build a frame, call <see cref="TryGetNextRange"/>,
/// <see cref="CopyTo"/> and <see cref="MarkSent"/>. <see cref="OnAcknowledged"/> and <see cref="OnLost"/> may be called in any order and
/// repeatedly. A late ACK for bytes that were declared lost cancels their retransmission.</para>
/// </remarks>
internal sealed class SendBuffer(BlockPool pool)
{
    private readonly ByteQueue _bytes = new(pool);
    private readonly RangeSet _acknowledgedRanges = new();
    private readonly RangeSet _lostRanges = new();

    /// <summary>The offset before which all bytes are acknowledged.</summary>
    public ulong AcknowledgedEnd { get; private set; }

    /// <summary>The offset just past the last byte written.</summary>
    public ulong WrittenEnd => _bytes.End;

    /// <summary>The offset just past the last byte sent, which equals the flow control credit used.</summary>
    public ulong SentEnd { get; private set; }

    public int UnsentBytes => (int)(WrittenEnd - SentEnd);

    /// <summary>The buffered bytes, from the first unacknowledged byte onward.</summary>
    public int UnacknowledgedBytes => _bytes.Length;

    public bool HasLostData => _lostRanges.Count > 0;

    public int AllocatedBytes => _bytes.AllocatedBytes;

    public void Write(ReadOnlySpan<byte> data) => _bytes.Append(data);

    /// <summary>Gets the next range to send: the lowest lost range, or else new bytes below <paramref name="limit"/>.</summary>
    public bool TryGetNextRange(ulong limit, out ByteRange range)
    {
        if (_lostRanges.Count > 0)
        {
            range = _lostRanges[0];
            return true;
        }
        range = new ByteRange(SentEnd, Math.Min(WrittenEnd, limit));
        return range.Start < range.End;
    }

    public void CopyTo(ulong offset, Span<byte> destination)
    {
        if (!destination.IsEmpty)
            _bytes.CopyTo(offset, destination);
    }

    /// <summary>
    /// Marks all or the first part of the range from <see cref="TryGetNextRange"/> as sent. Returns the number of new bytes, excluding
    /// retransmissions.
    /// </summary>
    public int MarkSent(ulong offset, int length)
    {
        var end = offset + (ulong)length;
        if (_lostRanges.Count > 0)
            _lostRanges.Remove(offset, end);
        if (end <= SentEnd)
            return 0;
        var newBytes = (int)(end - SentEnd);
        SentEnd = end;
        return newBytes;
    }

    /// <summary>Marks a range as acknowledged. Returns the bytes released from the buffer.</summary>
    public int OnAcknowledged(ulong offset, int length)
    {
        var start = Math.Max(offset, _bytes.Start);
        var end = Math.Min(offset + (ulong)length, SentEnd);
        if (start >= end)
            return 0;
        if (_lostRanges.Count > 0)
            _lostRanges.Remove(start, end);
        if (start > _bytes.Start)
        {
            _acknowledgedRanges.Add(start, end);
            return 0;
        }
        while (_acknowledgedRanges.Count > 0 && _acknowledgedRanges[0].Start <= end)
        {
            end = Math.Max(end, _acknowledgedRanges[0].End);
            _acknowledgedRanges.RemoveFirst();
        }
        var releasedBytes = (int)(end - _bytes.Start);
        _bytes.DiscardBefore(end);
        AcknowledgedEnd = end;
        return releasedBytes;
    }

    /// <summary>Queues the unacknowledged parts of a lost range for retransmission.</summary>
    public void OnLost(ulong offset, int length)
    {
        var start = Math.Max(offset, _bytes.Start);
        var end = Math.Min(offset + (ulong)length, SentEnd);
        if (start >= end)
            return;
        _lostRanges.Add(start, end);
        for (var i = _acknowledgedRanges.FindFirstEndingAtOrAfter(start); i < _acknowledgedRanges.Count && _acknowledgedRanges[i].Start < end; i++)
            _lostRanges.Remove(_acknowledgedRanges[i].Start, _acknowledgedRanges[i].End);
    }

    /// <summary>Discards all data after a reset and returns the bytes released. <see cref="SentEnd"/> is unchanged.</summary>
    public int Clear()
    {
        var releasedBytes = _bytes.Length;
        _bytes.Clear();
        _acknowledgedRanges.Clear();
        _lostRanges.Clear();
        return releasedBytes;
    }
}
