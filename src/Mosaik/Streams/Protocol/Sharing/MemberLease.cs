using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>
/// The time until which a producer cannot have removed this member for silence (docs/protocol/shared-failures.md#order-after-a-partition). A producer
/// that has acknowledged a byte has heard from the member after that byte was written, so its failure detector needs at least 2 s from then.
/// </summary>
/// <param name="isWatched">Whether the producer has a failure detector for the link. If not, the lease lasts as long as the link.</param>
/// <param name="rtt">The round-trip time.</param>
internal sealed class MemberLease(bool isWatched, TimeSpan rtt)
{
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(1.5);
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromMilliseconds(300);

    /// <summary>An idle link is not probed, so its next messages may start for this long before the first answer.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(400);

    /// <summary>The failure detector confirms an exit this long after the expiry at most, if the exit has caused that expiry.</summary>
    private static readonly TimeSpan ExitDelay = TimeSpan.FromMilliseconds(500);

    private TimeSpan _rtt = rtt;
    private TimeSpan _expiresAt = isWatched ? TimeSpan.Zero : TimeSpan.MaxValue;
    private TimeSpan _probedAt = -RenewalInterval;
    private long? _probeOffset; // the bytes that had been written before the unanswered probe

    /// <summary>Whether the producer has ended, so that no other member can get its messages.</summary>
    public bool IsPermanent { get; private set; }

    public bool IsProbing => _probeOffset is not null;

    /// <summary>Whether the link must send an empty frame.</summary>
    public bool MustProbe { get; private set; }

    public bool IsValid(TimeSpan now) => now < _expiresAt;

    public void MakePermanent() => (IsPermanent, _expiresAt, _probeOffset) = (true, TimeSpan.MaxValue, null);

    /// <summary>Records that a link without unfinished messages has received one.</summary>
    public void OnFirstMessage(TimeSpan now)
    {
        if (!IsProbing)
            _expiresAt = TimeMath.Max(_expiresAt, now + Grace + _rtt + _rtt);
    }

    /// <summary>Records the failure detector's verdict. A producer that exits after a long silence may have removed the member before.</summary>
    public void OnProducerExited(TimeSpan now)
    {
        if (IsValid(now - ExitDelay))
            MakePermanent();
    }

    /// <summary>Renews the lease if the probe is answered, and starts the next probe if the link has messages.</summary>
    public void Update(TimeSpan now, long writtenBytes, long acknowledgedBytes, TimeSpan rtt, bool hasMessages)
    {
        if (IsPermanent)
            return;
        _rtt = rtt;
        if (acknowledgedBytes > _probeOffset)
            (_expiresAt, _probeOffset) = (TimeMath.Max(_expiresAt, _probedAt + Duration + (3 * rtt)), null);
        if (hasMessages && !IsProbing && now - _probedAt >= RenewalInterval)
            (_probedAt, _probeOffset, MustProbe) = (now, writtenBytes, true);
    }

    public bool TryTakeProbe()
    {
        (var mustProbe, MustProbe) = (MustProbe, false);
        return mustProbe;
    }
}
