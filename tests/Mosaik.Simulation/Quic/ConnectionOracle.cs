using Mosaik.Quic;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Simulation.Quic;

/// <summary>
/// Checks one side of a connection through its trace: the packets that it encrypts, decrypts and acknowledges, and its bytes in flight.
/// </summary>
internal sealed class ConnectionOracle(QuicWorld world, QuicNode node, bool isClient) : ConnectionTrace
{
    private const int Levels = 3;
    private const int ProbesPerTimeout = 2;
    private readonly List<NumberSpace> _spaces = [];
    private int _probesAllowed;
    private bool _hasNewAckOnActivePath;
    private bool _hasNewAck;
    private TimeSpan _oldKeysUntil = TimeSpan.MinValue;

    /// <summary>The observed side of the connection, once known.</summary>
    public QuicEnd? End { get; set; }

    /// <summary>The peer's connection id with the largest number.</summary>
    public (ulong Sequence, ConnectionId Id, byte[] Token)? NewestId { get; private set; }

    /// <summary>The node's local time at which the last packet was decrypted.</summary>
    public TimeSpan? LastReceived { get; private set; }

    /// <summary>The simulation time at which the peer last acknowledged an outstanding packet.</summary>
    public TimeSpan LastNewAckAt { get; private set; }

    public override void OnPacketSent(TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, bool ackEliciting)
    {
        // Packet numbers keep increasing across key updates, so checking that they increase rules out nonce reuse.
        var numbers = Of(level, path);
        if (numbers.LastSent is { } last && packetNumber <= last)
            Fail("packets are authentic", $"packet number {packetNumber} of {level} follows {last}");
        numbers.LastSent = packetNumber;
        numbers.Sent.Add(packetNumber, packetNumber + 1);
        if (world.Loop.IsLogging)
            world.Loop.Log($"n{node.Index} {Role} sealed {level} {packetNumber} ({size} B){(path == 0 ? "" : $" on path {path}")}");
        NoteInFlight(numbers, path, packetNumber, ackEliciting && (world.Relay is null || size != PathAddressManager.MinUsefulDatagramSize));
    }

    public override void OnPacketReceived(
        TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, ReadOnlySpan<byte> payload)
    {
        world.PacketsOpened++;
        LastReceived = now;
        if (Contains(Of(level, path).Received, packetNumber))
            Fail("packets are authentic", $"packet {packetNumber} of {level} was taken twice");
        Of(level, path).Received.Add(packetNumber, packetNumber + 1);
        if (world.Loop.IsLogging)
            world.Loop.Log($"n{node.Index} {Role} opened {level} {packetNumber} ({size} B){(path == 0 ? "" : $" on path {path}")}");
        if (End is not null && !End.PeerOracles.Any(peer => Contains(peer.Of(level, path).Sent, packetNumber))
            && !IsRefusal(level, payload))
            Fail("packets are authentic", $"packet {packetNumber} of {level} was opened and never sealed");
        if (!isClient && level == EncryptionLevel.Handshake)
            node.OnValidated(End?.Core.Path.Remote);
        var reader = new FrameReader(payload, TypeOf(level), receiverIsServer: !isClient, FrameExtensions.Multipath | FrameExtensions.NatTraversal);
        while (reader.TryRead(out var frame))
        {
            if (frame.Type == FrameType.PathResponse)
                node.OnValidated(null);
            if (frame.Type == FrameType.PathResponse && world.Relay is not null)
                AllowProbe();
            if (frame.Type is FrameType.AddAddress or FrameType.ReachOut)
                node.OnAdvertised(frame.Address);
            if (world.Loop.IsLogging && frame.Type is >= FrameType.PathAbandon or FrameType.PathChallenge or FrameType.PathResponse)
                world.Loop.Log($"n{node.Index} {Role}   {frame.Type} {frame.PathId}");
            if (frame.Type == FrameType.NewConnectionId && !(frame.SequenceNumber < NewestId?.Sequence))
                NewestId = (frame.SequenceNumber, frame.ConnectionId, frame.StatelessResetToken.ToArray());
            if (frame.Type is FrameType.Stream or FrameType.Crypto && End is not null)
                CheckWithinWindow(level, path, packetNumber);
            if (world.Loop.IsLogging && frame.Type is FrameType.Ack)
                world.Loop.Log($"n{node.Index} {Role}   acknowledged up to {frame.LargestAcknowledged}");
            if (frame.Type is FrameType.Ack or FrameType.AckEcn && End is { InjectedFault: null })
                CheckAcknowledged(level, frame);
        }
    }

    public override void OnPacketDropped(TimeSpan now, PacketDropReason reason, int size)
    {
        if (world.Loop.IsLogging)
            world.Loop.Log($"n{node.Index} {Role} dropped {size} B: {reason}");
        // After the first key update there is only one older generation, and packet numbers below 128 are unambiguous however late they
        // arrive, so decryption must succeed.
        if (reason == PacketDropReason.AuthenticationFailed && !world.IsCorrupted && now < _oldKeysUntil
            && End?.Core is { OneRttKeys.ReadGeneration: 1, PathSlots.IsEmpty: true } core && core.Recovery[PacketSpaceId.Application].Received.Largest < 128)
        {
            Fail("packets are authentic", "an authentic packet from before a key update was not opened");
        }
    }

    public override void OnPathChanged(TimeSpan now, in PathAddress path, bool validated) => AllowProbe();

    /// <summary>Allows probe packets after a network change, as after a probe timeout.</summary>
    public void AllowProbe() => _probesAllowed = ProbesPerTimeout;

    /// <summary>Checks that a new acknowledgement resets the probe timeout backoff (RFC 9002 §6.2.1).</summary>
    public void CheckProbeTimer()
    {
        if (_hasNewAckOnActivePath && End?.Core is { IsHandshakeConfirmed: true, State: ConnectionState.Open, Recovery.ProbeTimeoutCount: > 0 and var count })
            Fail("congestion is respected", $"the probe timer is still doubled {count} times after an acknowledgement");
        if (_hasNewAck)
            LastNewAckAt = world.Loop.Now;
        _hasNewAck = _hasNewAckOnActivePath = false;
    }

    public override void OnKeyUpdated(TimeSpan now, EncryptionLevel level, bool write, ulong generation)
    {
        if (world.Loop.IsLogging)
            world.Loop.Log($"n{node.Index} {Role} {(write ? "write" : "read")} keys of {level}, generation {generation}");
        if (write && generation > 0)
            world.Loop.Faults.Count(FaultKind.KeyUpdate);
        if (!write && generation == 1 && End is not null)
            _oldKeysUntil = now + (3 * End.Core.Recovery.ProbeTimeout);
    }

    private string Role => isClient ? "client" : "server";

    private static PacketType TypeOf(EncryptionLevel level) => level switch
    {
        EncryptionLevel.Initial => PacketType.Initial,
        EncryptionLevel.Handshake => PacketType.Handshake,
        _ => PacketType.OneRtt,
    };

    /// <summary>Detects the stateless close that a restarted server sends when a client presents a token from before the restart.</summary>
    private bool IsRefusal(EncryptionLevel level, ReadOnlySpan<byte> payload)
    {
        var reader = new FrameReader(payload, TypeOf(level), receiverIsServer: !isClient);
        return isClient && level == EncryptionLevel.Initial && reader.TryRead(out var frame)
            && frame is { Type: FrameType.ConnectionClose, ErrorCode: (ulong)QuicError.InvalidToken };
    }

    private static bool Contains(RangeSet set, ulong number)
    {
        var index = set.FindFirstEndingAtOrAfter(number + 1);
        return index < set.Count && set[index].Start <= number;
    }

    /// <summary>Checks that the peer has really received every packet that it newly acknowledges.</summary>
    private void CheckAcknowledged(EncryptionLevel level, in Frame frame)
    {
        var path = frame.PathId;
        var known = Of(level, path).Acknowledged;
        foreach (var range in frame.AckRanges)
        {
            for (var number = range.Largest; number + 1 > range.Smallest; number--)
            {
                if (Contains(known, number))
                    break;   // ranges grow at their upper end
                var isNewAck = End!.Core.FindPathById(path)?.Loss[(PacketSpaceId)(int)level].Sent.IsOutstanding(number) == true;   // the caller checked End
                _hasNewAck |= isNewAck;
                _hasNewAckOnActivePath |= isNewAck && End.Core.ActivePath.Id == path;
                if (!End!.PeerOracles.Any(peer => Contains(peer.Of(level, path).Received, number)))   // the caller checked End
                    Fail("only received is acknowledged", $"packet {number} of {level} is acknowledged and was never received");
                if (number == 0)
                    break;
            }
            known.Add(range.Smallest, range.Largest + 1);
        }
    }

    /// <summary>
    /// Records a packet that exceeds the congestion window and is not one of the two probes per timeout and space. Path validation and MTU
    /// probes may do that; the receiver's oracle checks the contents.
    /// </summary>
    private void NoteInFlight(NumberSpace numbers, uint path, ulong packetNumber, bool ackEliciting)
    {
        if (End?.Core.FindPathById(path)?.Loss is not { } loss || !ackEliciting)
            return;
        ref var timeouts = ref Of(EncryptionLevel.OneRtt, path).Timeouts;
        if (loss.ProbeTimeoutCount > timeouts)
            _probesAllowed = ProbesPerTimeout * Levels;
        timeouts = loss.ProbeTimeoutCount;
        if (loss.Congestion.BytesInFlight > loss.Congestion.Window && (End.Core.ActivePath.Id != path || _probesAllowed-- <= 0))
            numbers.BeyondWindow.Add(packetNumber);
    }

    /// <summary>Data never exceeds the congestion window of its sender.</summary>
    private void CheckWithinWindow(EncryptionLevel level, uint path, ulong packetNumber)
    {
        if (End!.PeerOracles.Any(peer => peer.Of(level, path).BeyondWindow.Contains(packetNumber)))   // the caller checked End
            Fail("congestion is respected", $"packet {packetNumber} of {level} has data and exceeds the congestion window of its sender");
    }

    private void Fail(string invariant, string detail) =>
        throw new InvariantViolationException(invariant, $"n{node.Index} {Role}: {detail}");

    private NumberSpace Of(EncryptionLevel level, uint path)
    {
        var index = (int)level + (int)path;     // only the last level has several paths
        while (_spaces.Count <= index)
            _spaces.Add(new NumberSpace());
        return _spaces[index];
    }

    /// <summary>The recorded state of one packet number space.</summary>
    private sealed class NumberSpace
    {
        public int Timeouts;

        public RangeSet Sent { get; } = new();

        public RangeSet Received { get; } = new();

        public RangeSet Acknowledged { get; } = new();

        public HashSet<ulong> BeyondWindow { get; } = [];

        public ulong? LastSent { get; set; }
    }
}
