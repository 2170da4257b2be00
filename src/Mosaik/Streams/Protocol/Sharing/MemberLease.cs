using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>
/// The time until which a producer cannot have removed this member for silence (docs/protocol/shared-failures.md#order-after-a-partition). A producer
/// that has acknowledged a byte has heard from the member after that byte was written, so its failure detector needs at least 2 s from then.
/// </summary>
/// <param name="isWatched">Whether the producer has a failure detector for the link. If not, the lease lasts as long as the link.</param>
/// <param name="requestedAt">When the member began to send its handshake, which the producer has answered.</param>
/// <remarks>The arrival of a message proves nothing, because the message may have waited in the network or in a paused process for any time.</remarks>
internal sealed class MemberLease(bool isWatched, TimeSpan requestedAt)
{
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(1.5);
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromMilliseconds(300);

    /// <summary>The failure detector confirms an exit this long after the expiry at most, if the exit has caused that expiry.</summary>
    private static readonly TimeSpan ExitDelay = TimeSpan.FromMilliseconds(500);

    private TimeSpan _expiresAt = isWatched ? requestedAt + Duration : TimeSpan.MaxValue;
    private TimeSpan _probedAt = requestedAt;
    private long? _probeOffset; // the bytes that had been written before the unanswered probe

    /// <summary>Whether the producer has ended, so that no other member can get its messages.</summary>
    public bool IsPermanent { get; private set; }

    /// <summary>Whether the link must send an empty frame.</summary>
    public bool MustProbe { get; private set; }

    public bool IsValid(TimeSpan now) => now < _expiresAt;

    public void MakePermanent() => (IsPermanent, _expiresAt, _probeOffset) = (true, TimeSpan.MaxValue, null);

    /// <summary>Starts a probe if one is due, and returns whether it has. Only a link with messages needs probes.</summary>
    public bool TryStartProbe(TimeSpan now, long writtenBytes)
    {
        if (_expiresAt == TimeSpan.MaxValue || _probeOffset is not null || now - _probedAt < RenewalInterval)
            return false;
        (_probedAt, _probeOffset, MustProbe) = (now, writtenBytes, true);
        return true;
    }

    /// <summary>Records the failure detector's verdict. A producer that exits after a long silence may have removed the member before.</summary>
    public void OnProducerExited(TimeSpan now)
    {
        if (IsValid(now - ExitDelay))
            MakePermanent();
    }

    /// <summary>Renews the lease if the probe is answered.</summary>
    public void OnAcknowledged(long acknowledgedBytes, TimeSpan rtt)
    {
        if (acknowledgedBytes > _probeOffset)
            (_expiresAt, _probeOffset) = (TimeMath.Max(_expiresAt, _probedAt + Duration + (3 * rtt)), null);
    }

    public bool TryTakeProbe()
    {
        (var mustProbe, MustProbe) = (MustProbe, false);
        return mustProbe;
    }
}
