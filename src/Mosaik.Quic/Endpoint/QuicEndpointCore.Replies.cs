using Mosaik.Quic.Connection;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Endpoint;

// Replies to datagrams that belong to no connection: stateless reset, Version Negotiation, Retry and CONNECTION_CLOSE. Each reply is smaller
// than the datagram that triggered it, and waits in a bounded queue until PollTransmit takes it.
internal sealed partial class QuicEndpointCore
{
    /// <summary>The maximum size of a stateless reset, chosen to resemble a small ordinary packet.</summary>
    private const int MaxStatelessResetLength = 42;

    private const int MaxQueuedReplies = 256;

    /// <summary>The minimum interval between stateless resets.</summary>
    private static readonly TimeSpan MinResetInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// The resets that each idle timeout exempts from <see cref="MinResetInterval"/>, one per probe packet, and their maximum. After a one-way
    /// partition, peers still have these connections and probe them all at once.
    /// </summary>
    private const int ExtraResetsPerTimeout = 2, MaxExtraResets = 8192;

    /// <summary>
    /// The maximum burst of Version Negotiation packets, enforced by a token bucket that regains one token per
    /// <see cref="NegotiationInterval"/>. The limit is needed because half of all random datagrams parse as an unknown QUIC version, and
    /// replying costs far more than receiving.
    /// </summary>
    private const int MaxNegotiationBurst = 32;

    private static readonly TimeSpan NegotiationInterval = TimeSpan.FromMilliseconds(10);

    private readonly Queue<(PathAddress Path, byte[] Bytes)> _replies = new();
    private TimeSpan? _lastResetAt;
    private int _extraResets;
    private TimeSpan _negotiationBucketFullAt; // the token bucket's only state: taking a token delays this time by one interval

    /// <summary>Queues a datagram of another protocol that shares the UDP socket, or drops it if the queue is full.</summary>
    public void SendNonQuic(in PathAddress path, byte[] datagram)
    {
        if (_replies.Count < MaxQueuedReplies)
            _replies.Enqueue((path, datagram));
    }

    private bool TryTakeReply(Span<byte> buffer, out Transmit transmit)
    {
        transmit = default;
        if (!_replies.TryDequeue(out var reply))
            return false;
        reply.Bytes.CopyTo(buffer);
        transmit = new Transmit(reply.Path, reply.Bytes.Length, reply.Bytes.Length, Ecn.NotEct);
        return true;
    }

    private bool TryQueueStatelessReset(TimeSpan now, in PathAddress path, in ConnectionId id, int triggerLength)
    {
        // Make the reset shorter than the datagram that triggered it, so that two endpoints cannot exchange resets indefinitely (RFC 9000
        // §10.3.3).
        var length = Math.Min(triggerLength - 1, MaxStatelessResetLength);
        var isEarly = now - _lastResetAt < MinResetInterval;
        if (length < StatelessResetToken.MinDatagramLength || _replies.Count >= MaxQueuedReplies
            || (isEarly && _extraResets == 0))
        {
            return false;
        }
        if (isEarly)
            _extraResets--;
        else
            _lastResetAt = now;
        var reset = new byte[length];
        _random.Fill(reset.AsSpan(0, length - StatelessResetToken.Length));
        reset[0] = (byte)((reset[0] & 0x3f) | PacketHeader.FixedBit); // the top bits 01 imitate a short header
        StatelessResetToken.Create(_settings.StatelessResetKey.Span, id)
            .CopyTo(reset.AsSpan(length - StatelessResetToken.Length));
        _replies.Enqueue((path, reset));
        Statistics.ResetsSent++;
        return true;
    }

    private DatagramOutcome TryQueueVersionNegotiation(
        TimeSpan now, in PathAddress path, ReadOnlySpan<byte> datagram, in PacketHeader header)
    {
        // An endpoint without accepted protocols (ALPN) is only a client, so it does not reply.
        if (datagram.Length < PacketHeader.MinInitialDatagramSize || AcceptedAlpn.Count == 0 || _replies.Count >= MaxQueuedReplies)
            return DatagramOutcome.Dropped;
        var isBucketEmpty = _negotiationBucketFullAt >= now + MaxNegotiationBurst * NegotiationInterval;
        if (isBucketEmpty)
            return DatagramOutcome.Dropped;
        _negotiationBucketFullAt = (_negotiationBucketFullAt > now ? _negotiationBucketFullAt : now) + NegotiationInterval;
        ReadOnlySpan<uint> versions = [PacketHeader.Version1];
        var destination = datagram.Slice(header.SourceIdRange.Offset, header.SourceIdRange.Length); // a reply swaps the connection ids
        var source = datagram.Slice(header.DestinationIdRange.Offset, header.DestinationIdRange.Length);
        var reply = new byte[7 + destination.Length + source.Length + 4 * versions.Length]; // 7 = first byte, version, two id lengths
        var randomBits = (byte)(_random.NextUInt64() & 0x7f);
        PacketHeaderWriter.WriteVersionNegotiation(reply, randomBits, destination, source, versions);
        _replies.Enqueue((path, reply));
        Statistics.VersionNegotiationsSent++;
        return DatagramOutcome.Replied;
    }

    private DatagramOutcome TryQueueRetry(TimeSpan now, in PathAddress path, in PacketHeader header)
    {
        if (_replies.Count >= MaxQueuedReplies)
            return DatagramOutcome.Dropped;
        var source = ConnectionId.FromUInt64(_random.NextUInt64());
        Span<byte> token = stackalloc byte[RetryToken.MaxLength];
        var tokenLength = RetryToken.Write(_addressValidationKey, now, path.Remote, header.DestinationConnectionId, source, token);
        token = token[..tokenLength];
        const int BufferLength = 7 + 2 * ConnectionId.MaxLength + RetryToken.MaxLength + RetryIntegrityTag.Length;
        Span<byte> packet = stackalloc byte[BufferLength];
        var length = PacketHeaderWriter.WriteRetry(packet, header.SourceConnectionId, source, token);
        Span<byte> originalDestination = stackalloc byte[ConnectionId.MaxLength];
        originalDestination = originalDestination[..header.DestinationConnectionId.CopyTo(originalDestination)];
        RetryIntegrityTag.Compute(originalDestination, packet[..length], packet.Slice(length, RetryIntegrityTag.Length));
        _replies.Enqueue((path, packet[..(length + RetryIntegrityTag.Length)].ToArray()));
        Statistics.RetriesSent++;
        return DatagramOutcome.Replied;
    }

    /// <summary>Queues an Initial packet with CONNECTION_CLOSE.</summary>
    private DatagramOutcome TryQueueClose(in PathAddress path, in PacketHeader header, QuicError error)
    {
        const int BufferLength = 128;
        const int LengthSize = 2;
        if (_replies.Count >= MaxQueuedReplies)
            return DatagramOutcome.Dropped;
        Span<byte> id = stackalloc byte[ConnectionId.MaxLength];
        id = id[..header.DestinationConnectionId.CopyTo(id)];
        using (var serverKeys = InitialKeys.DeriveServer(id))
        {
            Span<byte> packet = stackalloc byte[BufferLength];
            var layout = PacketHeaderWriter.WriteLong(
                packet, PacketType.Initial, header.SourceConnectionId, ConnectionId.FromUInt64(_random.NextUInt64()),
                token: default, LengthSize, packetNumber: 0, packetNumberLength: 1);
            var writer = new FrameWriter(packet[layout.HeaderLength..^PacketProtection.TagLength]);
            writer.TryWriteConnectionClose((ulong)error, triggeringFrameType: 0, reason: default);
            var length = layout.HeaderLength + writer.BytesWritten + PacketProtection.TagLength;
            PacketHeaderWriter.PatchLength(packet, layout, length);
            PacketProtection.Seal(serverKeys, packet[..length], layout.PacketNumberOffset, layout.PacketNumberLength, packetNumber: 0);
            _replies.Enqueue((path, packet[..length].ToArray()));
        }
        Statistics.ConnectionsRefused++;
        return DatagramOutcome.Replied;
    }
}
