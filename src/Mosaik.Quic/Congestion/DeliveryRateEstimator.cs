using System.Runtime.InteropServices;

namespace Mosaik.Quic.Congestion;

/// <summary>Estimates the delivery rate of a path (draft-cheng-iccrg-delivery-rate-estimation).</summary>
/// <remarks>
/// Each send records a snapshot of the bytes delivered so far. When the packet is acknowledged, the rate is the bytes delivered since the
/// snapshot, divided by the longer of the send interval and the ACK interval. Packets sent at the same time share a snapshot, so no
/// per-packet state is needed. There are never more snapshots than packets in flight.
/// </remarks>
internal sealed class DeliveryRateEstimator
{
    private readonly Queue<DeliverySnapshot> _snapshots = new();
    private DeliverySnapshot _lastUsedSnapshot = new() { SentAt = TimeSpan.MinValue };    // last snapshot used; later ACKs may need it again
    private TimeSpan _lastSnapshotAt = TimeSpan.MinValue;
    private TimeSpan _deliveredAt;
    private TimeSpan _deliveredSentAt;      // send time of the most recently delivered packet
    private long _appLimitedUntilBytes;             // samples are application-limited until Delivered reaches this value

    /// <summary>Bytes acknowledged so far.</summary>
    public long Delivered { get; private set; }

    /// <summary>Records a sent packet. <paramref name="bytesInFlight"/> excludes that packet.</summary>
    public void OnSent(TimeSpan now, long bytesInFlight)
    {
        if (bytesInFlight == 0)
        {
            _snapshots.Clear();
            (_deliveredAt, _deliveredSentAt) = (now, now);
        }
        else if (now == _lastSnapshotAt)
        {
            return;
        }
        _lastSnapshotAt = now;
        _snapshots.Enqueue(new DeliverySnapshot(now, Delivered, _deliveredAt, _deliveredSentAt, Delivered < _appLimitedUntilBytes));
    }

    /// <summary>Marks the next round trip as application-limited: its samples may underestimate the bandwidth.</summary>
    public void OnAppLimited(long bytesInFlight) => _appLimitedUntilBytes = Delivered + bytesInFlight + 1;

    /// <summary>Records acknowledged bytes. Returns false if they yield no rate sample.</summary>
    public bool TrySample(TimeSpan now, TimeSpan newestTimeSent, long bytes, out RateSample sample)
    {
        Delivered += bytes;
        _deliveredAt = now;
        DeliverySnapshot? match = _lastUsedSnapshot.SentAt == newestTimeSent ? _lastUsedSnapshot : null;
        while (_snapshots.TryPeek(out var oldestSnapshot) && oldestSnapshot.SentAt <= newestTimeSent)
            match = _lastUsedSnapshot = _snapshots.Dequeue();
        sample = default;
        if (match is not { } snapshot)
            return false;
        _deliveredSentAt = snapshot.SentAt;
        var sendInterval = snapshot.SentAt - snapshot.DeliveredSentAt;
        var ackInterval = now - snapshot.DeliveredAt;
        var interval = sendInterval > ackInterval ? sendInterval : ackInterval;
        sample = new RateSample(Delivered - snapshot.Delivered, interval, snapshot.Delivered, snapshot.IsAppLimited);
        return true;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct DeliverySnapshot(TimeSpan SentAt, long Delivered, TimeSpan DeliveredAt, TimeSpan DeliveredSentAt, bool IsAppLimited);
}

/// <summary>One delivery rate measurement.</summary>
/// <param name="Bytes">The bytes delivered during the interval.</param>
/// <param name="Interval">The duration of the measurement.</param>
/// <param name="DeliveredBefore">The total bytes delivered when the newest acknowledged packet was sent.</param>
/// <param name="IsAppLimited">Whether the sender had too little data to fill the path.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RateSample(long Bytes, TimeSpan Interval, long DeliveredBefore, bool IsAppLimited);
