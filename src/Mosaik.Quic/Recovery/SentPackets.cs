using System.Numerics;
using Mosaik.Quic.Congestion;

namespace Mosaik.Quic.Recovery;

/// <summary>The sent packets of one packet number space that are outstanding: neither acknowledged nor lost.</summary>
/// <remarks>
/// <para>Packets are stored in a ring buffer that is indexed by packet number, from the oldest outstanding packet (<see cref="FirstNumber"/>) to
/// <see cref="EndNumber"/>. A packet is <em>resolved</em> when it is acknowledged or declared lost. A packet that is resolved out of order
/// remains as a tombstone until all earlier packets are resolved. Loss detection soon resolves those earlier packets, so there are few
/// tombstones, and the cost of an ACK range is proportional to the number of newly acknowledged packets. The ring doubles when full, and
/// <see cref="Trim"/> releases its memory.</para>
/// <para>If the ring is full and its oldest packet is ACK-only, that packet is evicted instead of growing the ring, because the peer might
/// never acknowledge it. ACK-only packets can still accumulate behind an ack-eliciting packet, so the caller must limit
/// <see cref="AckOnlyCount"/>.</para>
/// <para>After <see cref="Add"/>, call <see cref="Resolve"/> at most once per packet.</para>
/// </remarks>
internal sealed class SentPackets
{
    private const int InitialCapacity = 8;

    private SentPacket[] _ring = [];

    /// <summary>The oldest outstanding number, or <see cref="EndNumber"/>.</summary>
    public ulong FirstNumber { get; private set; }

    /// <summary>One more than the newest number recorded.</summary>
    public ulong EndNumber { get; private set; }

    public int Count { get; private set; }

    public int Capacity => _ring.Length;

    public int AckElicitingCount { get; private set; }

    /// <summary>Outstanding packets that do not elicit an ACK.</summary>
    public int AckOnlyCount => Count - AckElicitingCount;

    /// <summary>
    /// Whether the last <see cref="Resolve"/> call advanced <see cref="FirstNumber"/> past an already acknowledged packet. Such a packet ends a
    /// run of consecutive losses in persistent congestion detection (RFC 9002 §7.6.2).
    /// </summary>
    public bool AdvancedPastAcknowledgedPacket { get; private set; }

    /// <summary>The record of a number in [<see cref="FirstNumber"/>, <see cref="EndNumber"/>).</summary>
    public ref SentPacket this[ulong packetNumber]
    {
        get
        {
            if (packetNumber < FirstNumber || packetNumber >= EndNumber)
                throw new ArgumentOutOfRangeException(nameof(packetNumber));
            return ref GetSlot(packetNumber);
        }
    }

    /// <summary>Whether the packet was sent and is neither acknowledged nor lost.</summary>
    public bool IsOutstanding(ulong packetNumber) =>
        packetNumber >= FirstNumber && packetNumber < EndNumber && GetSlot(packetNumber).State == SentPacketState.Outstanding;

    /// <summary>Records a packet and moves <paramref name="frames"/> into the record. Skipped numbers are marked as not sent.</summary>
    public void Add(
        ulong packetNumber,
        TimeSpan timeSent,
        int size,
        bool ackEliciting,
        bool inFlight,
        CongestionController? congestion,
        ref SentFrameList frames)
    {
        if (packetNumber < EndNumber)
            throw new ArgumentOutOfRangeException(nameof(packetNumber), "A packet number must not be reused.");
        if (Count == 0)
            FirstNumber = packetNumber;
        while (packetNumber - FirstNumber >= (ulong)_ring.Length)
        {
            GrowOrEvict();
            if (Count == 0)
                FirstNumber = packetNumber;
        }
        for (var skipped = Math.Max(EndNumber, FirstNumber); skipped < packetNumber; skipped++)
            GetSlot(skipped).State = SentPacketState.NotSent;

        ref var slot = ref GetSlot(packetNumber);
        slot.TimeSent = timeSent;
        slot.Size = size;
        slot.IsAckEliciting = ackEliciting;
        slot.IsInFlight = inFlight;
        slot.IsEcnMarked = false;
        slot.Congestion = congestion; // identifies the path on which the packet was sent
        slot.State = SentPacketState.Outstanding;
        frames.MoveTo(ref slot.Frames);
        EndNumber = packetNumber + 1;
        Count++;
        if (ackEliciting)
            AckElicitingCount++;
    }

    /// <summary>Marks an outstanding packet as acknowledged or lost, and releases its frames.</summary>
    public void Resolve(ulong packetNumber, SentPacketState outcome)
    {
        ref var slot = ref this[packetNumber];
        if (slot.State != SentPacketState.Outstanding)
            throw new InvalidOperationException("The packet was already acknowledged or declared lost.");
        slot.State = outcome;
        slot.Frames.Release();
        Count--;
        if (slot.IsAckEliciting)
            AckElicitingCount--;
        AdvancedPastAcknowledgedPacket = false;
        if (packetNumber == FirstNumber)
            AdvancePastResolved();
    }

    public void Clear()
    {
        for (var n = FirstNumber; n < EndNumber; n++)
        {
            ref var slot = ref GetSlot(n);
            if (slot.State == SentPacketState.Outstanding)
                slot.Frames.Release();
        }
        FirstNumber = EndNumber;
        Count = 0;
        AckElicitingCount = 0;
        _ring = [];
    }

    /// <summary>Releases an enlarged ring if it is empty. Called when the connection is idle.</summary>
    public void Trim()
    {
        if (Count == 0 && _ring.Length > InitialCapacity)
            _ring = [];
    }

    private ref SentPacket GetSlot(ulong packetNumber) => ref _ring[packetNumber & ((ulong)_ring.Length - 1)];

    private void AdvancePastResolved()
    {
        for (FirstNumber++; FirstNumber < EndNumber; FirstNumber++)
        {
            var state = GetSlot(FirstNumber).State;
            if (state == SentPacketState.Outstanding)
                return;
            AdvancedPastAcknowledgedPacket |= state == SentPacketState.Acknowledged;
        }
    }

    private void GrowOrEvict()
    {
        // A packet that contains only ACK frames does not count as in flight (RFC 9002 §2).
        if (Count > 0 && !GetSlot(FirstNumber).IsInFlight)
        {
            Resolve(FirstNumber, SentPacketState.Lost);
            return;
        }
        var capacity = Math.Max(InitialCapacity, checked(_ring.Length * 2));
        var newRing = new SentPacket[BitOperations.RoundUpToPowerOf2((uint)capacity)];
        for (var n = FirstNumber; n < EndNumber; n++)
            newRing[n & ((ulong)newRing.Length - 1)] = GetSlot(n);
        _ring = newRing;
    }
}
