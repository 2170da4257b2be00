using System.Runtime.InteropServices;

namespace Mosaik.Quic.Congestion;

/// <summary>Measures how fast a path delivers (draft-cheng-iccrg-delivery-rate-estimation).</summary>
/// <remarks>
/// Algorithm: whenever something is sent, what was delivered until then is noted. When it is acknowledged, the bytes delivered in
/// between, divided by the longer of the times it took to send and to acknowledge them, are a rate that the path has carried. What
/// leaves at one time shares a note, so that packets need no room for it. There are never more notes than packets in flight.
/// </remarks>
internal sealed class DeliveryRate
{
    private readonly Queue<Note> _notes = new();
    private Note _newest = new() { SentAt = TimeSpan.MinValue };    // of those acknowledged; more of its batch may follow
    private TimeSpan _lastNoted = TimeSpan.MinValue;
    private TimeSpan _deliveredAt;
    private TimeSpan _deliveredSentAt;      // when the packet was sent that was delivered last
    private long _limitedUntil;             // until so much is delivered, the sender is the bottleneck

    /// <summary>Bytes acknowledged so far.</summary>
    public long Delivered { get; private set; }

    /// <summary>A packet leaves, and so many bytes were in flight before it.</summary>
    public void OnSent(TimeSpan now, long bytesInFlight)
    {
        if (bytesInFlight == 0)
        {
            _notes.Clear();
            (_deliveredAt, _deliveredSentAt) = (now, now);
        }
        else if (now == _lastNoted)
        {
            return;
        }
        _lastNoted = now;
        _notes.Enqueue(new Note(now, Delivered, _deliveredAt, _deliveredSentAt, Delivered < _limitedUntil));
    }

    /// <summary>More could have been sent: for a round trip, what is measured says little of the path.</summary>
    public void OnSenderLimited(long bytesInFlight) => _limitedUntil = Delivered + bytesInFlight + 1;

    /// <summary>Bytes were acknowledged, the newest of them sent at that time; false if nothing follows from it.</summary>
    public bool TrySample(TimeSpan now, TimeSpan newestTimeSent, long bytes, out RateSample sample)
    {
        Delivered += bytes;
        _deliveredAt = now;
        Note? found = _newest.SentAt == newestTimeSent ? _newest : null;
        while (_notes.TryPeek(out var first) && first.SentAt <= newestTimeSent)
            found = _newest = _notes.Dequeue();
        sample = default;
        if (found is not { } note)
            return false;
        _deliveredSentAt = note.SentAt;
        var (sending, acknowledging) = (note.SentAt - note.DeliveredSentAt, now - note.DeliveredAt);
        sample = new RateSample(Delivered - note.Delivered, sending > acknowledging ? sending : acknowledging, note.Delivered, note.IsLimited);
        return true;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Note(TimeSpan SentAt, long Delivered, TimeSpan DeliveredAt, TimeSpan DeliveredSentAt, bool IsLimited);
}

/// <summary>So many bytes were delivered in such a time.</summary>
/// <param name="Bytes">The bytes.</param>
/// <param name="Interval">The time.</param>
/// <param name="DeliveredBefore">All that had been delivered when the newest packet was sent.</param>
/// <param name="IsSenderLimited">The path may carry more: the sender had too little to send.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RateSample(long Bytes, TimeSpan Interval, long DeliveredBefore, bool IsSenderLimited);
