namespace Mosaik.Quic.Wire;

/// <summary>The values of the address discovery transport parameter.</summary>
internal enum AddressDiscoveryRole
{
    /// <summary>This side reports the peer's observed address.</summary>
    Provider = 0,

    /// <summary>This side requests its own observed address.</summary>
    Requester = 1,

    Both = 2,
}

/// <summary>
/// The transport parameters that one endpoint sends (RFC 9000 §18.2). In the property comments, the leading number is the parameter id, and
/// "this side" is the sender.
/// </summary>
/// <remarks>
/// <para><see cref="Encode"/> writes the parameters in ascending id order and omits default values
/// (docs/protocol/quic.md#transport-parameters). <see cref="TryParse"/> accepts any order, unknown and GREASE parameters, and ids that are
/// not minimally encoded. It rejects duplicates and malformed or forbidden values. <see cref="Validate"/> then checks the sender's role and
/// the connection ids (RFC 9000 §7.3). Every failure is a TRANSPORT_PARAMETER_ERROR.</para> <para>Parameters of unsupported extensions,
/// such as ACK frequency, are neither sent nor stored. Ignoring them is safe, because an extension is used only if both sides announce
/// it.</para>
/// </remarks>
internal sealed record TransportParameters
{
    public const ulong MinUdpPayloadSize = 1200;

    /// <summary>The default of max_udp_payload_size, the most a UDP datagram can hold.</summary>
    public const ulong DefaultMaxUdpPayloadSize = 65527;

    public const int ResetTokenLength = 16;

    private const ulong DefaultAckDelayExponent = 3;
    private const ulong MaxAckDelayExponent = 20;
    private const ulong DefaultMaxAckDelayMilliseconds = 25;
    private const ulong MaxAckDelayLimit = 1 << 14;
    private const ulong DefaultActiveConnectionIdLimit = 2;
    private const int MaxStackAllocatedIds = 64;

    // The offset of the connection id length in preferred_address (RFC 9000 §18.2). The length follows an IPv4 address and port and an IPv6
    // address and port, and precedes the non-empty id and the reset token.
    private const int PreferredAddressIdOffset = 4 + 2 + 16 + 2;

    /// <summary>0x00, server only: the destination connection id of the client's first Initial.</summary>
    public ConnectionId? OriginalDestinationConnectionId { get; set; }

    /// <summary>0x01: the idle timeout in milliseconds; 0 if this side has no idle timeout.</summary>
    public ulong MaxIdleTimeoutMilliseconds { get; set; }

    /// <summary>0x02, server only: the 16-byte reset token of the first connection id; empty if absent.</summary>
    public ReadOnlyMemory<byte> StatelessResetToken { get; set; }

    /// <summary>0x03: the largest datagram this side accepts, at least 1200.</summary>
    public ulong MaxUdpPayloadSize { get; set; } = DefaultMaxUdpPayloadSize;

    /// <summary>0x04: bytes the peer may send on all streams together.</summary>
    public ulong InitialMaxData { get; set; }

    /// <summary>
    /// 0x05: bytes the peer may send on a bidirectional stream opened by the sender of this parameter.
    /// </summary>
    public ulong InitialMaxStreamDataBidiLocal { get; set; }

    /// <summary>
    /// 0x06: bytes the peer may send on a bidirectional stream opened by the receiver of this parameter.
    /// </summary>
    public ulong InitialMaxStreamDataBidiRemote { get; set; }

    /// <summary>0x07: bytes the peer may send on a unidirectional stream.</summary>
    public ulong InitialMaxStreamDataUni { get; set; }

    /// <summary>0x08: how many bidirectional streams the peer may open.</summary>
    public ulong InitialMaxStreamsBidi { get; set; }

    /// <summary>0x09: how many unidirectional streams the peer may open.</summary>
    public ulong InitialMaxStreamsUni { get; set; }

    /// <summary>0x0a: this side encodes ACK delays in units of 2^exponent microseconds.</summary>
    public ulong AckDelayExponent { get; set; } = DefaultAckDelayExponent;

    /// <summary>0x0b: the maximum time for which this side delays an acknowledgement.</summary>
    public ulong MaxAckDelayMilliseconds { get; set; } = DefaultMaxAckDelayMilliseconds;

    /// <summary>0x0c: whether the peer is forbidden to migrate the connection to a new address.</summary>
    public bool DisableActiveMigration { get; set; }

    /// <summary>0x0d, server only: whether preferred_address is present. Its format is validated, but its value is ignored.</summary>
    public bool HasPreferredAddress { get; set; }

    /// <summary>0x0e: the maximum number of peer-issued connection ids that this side stores; at least 2.</summary>
    public ulong ActiveConnectionIdLimit { get; set; } = DefaultActiveConnectionIdLimit;

    /// <summary>0x0f: the source connection id of this side's first packet.</summary>
    public ConnectionId? InitialSourceConnectionId { get; set; }

    /// <summary>0x10, server only: the source connection id of its Retry.</summary>
    public ConnectionId? RetrySourceConnectionId { get; set; }

    /// <summary>0x20: the largest DATAGRAM frame this side accepts; 0 = none (RFC 9221 §3).</summary>
    public ulong MaxDatagramFrameSize { get; set; }

    /// <summary>0x3e: the initial limit on the path ids that the peer may use; null disables multipath.</summary>
    public uint? InitialMaxPathId { get; set; }

    /// <summary>0x9f81a176: this side's role in address discovery; null = disabled.</summary>
    public AddressDiscoveryRole? AddressDiscovery { get; set; }

    /// <summary>
    /// 0x3d7f91120401: the number of addresses that the peer may advertise; 0 disables NAT traversal. Encoded as one byte, not as a varint.
    /// </summary>
    public byte MaxPeerAddresses { get; set; }

    public byte[] Encode()
    {
        Span<byte> buffer = stackalloc byte[512];   // all known parameters at their longest stay below 300 bytes
        var writer = new TransportParameterCodec(buffer);
        if (OriginalDestinationConnectionId is { } original)
            writer.WriteConnectionId(TransportParameterId.OriginalDestinationConnectionId, original);
        writer.WriteUnlessDefault(TransportParameterId.MaxIdleTimeout, MaxIdleTimeoutMilliseconds);
        if (!StatelessResetToken.IsEmpty)
            writer.WriteBytes(TransportParameterId.StatelessResetToken, StatelessResetToken.Span);
        writer.WriteUnlessDefault(TransportParameterId.MaxUdpPayloadSize, MaxUdpPayloadSize, DefaultMaxUdpPayloadSize);
        writer.WriteUnlessDefault(TransportParameterId.InitialMaxData, InitialMaxData);
        writer.WriteUnlessDefault(TransportParameterId.InitialMaxStreamDataBidiLocal, InitialMaxStreamDataBidiLocal);
        writer.WriteUnlessDefault(TransportParameterId.InitialMaxStreamDataBidiRemote, InitialMaxStreamDataBidiRemote);
        writer.WriteUnlessDefault(TransportParameterId.InitialMaxStreamDataUni, InitialMaxStreamDataUni);
        writer.WriteUnlessDefault(TransportParameterId.InitialMaxStreamsBidi, InitialMaxStreamsBidi);
        writer.WriteUnlessDefault(TransportParameterId.InitialMaxStreamsUni, InitialMaxStreamsUni);
        writer.WriteUnlessDefault(TransportParameterId.AckDelayExponent, AckDelayExponent, DefaultAckDelayExponent);
        writer.WriteUnlessDefault(TransportParameterId.MaxAckDelay, MaxAckDelayMilliseconds, DefaultMaxAckDelayMilliseconds);
        if (DisableActiveMigration)
            writer.WriteBytes(TransportParameterId.DisableActiveMigration, default);
        writer.WriteUnlessDefault(TransportParameterId.ActiveConnectionIdLimit, ActiveConnectionIdLimit, DefaultActiveConnectionIdLimit);
        if (InitialSourceConnectionId is { } source)
            writer.WriteConnectionId(TransportParameterId.InitialSourceConnectionId, source);
        if (RetrySourceConnectionId is { } retry)
            writer.WriteConnectionId(TransportParameterId.RetrySourceConnectionId, retry);
        writer.WriteUnlessDefault(TransportParameterId.MaxDatagramFrameSize, MaxDatagramFrameSize);
        if (InitialMaxPathId is { } maxPathId)
            writer.WriteInteger(TransportParameterId.InitialMaxPathId, maxPathId);
        if (AddressDiscovery is { } role)
            writer.WriteInteger(TransportParameterId.AddressDiscovery, (ulong)role);
        if (MaxPeerAddresses != 0)
            writer.WriteBytes(TransportParameterId.NatTraversal, [MaxPeerAddresses]);
        return buffer[..writer.BytesWritten].ToArray();
    }

    /// <summary>
    /// Parses the quic_transport_parameters TLS extension (type 57). If it is invalid, returns null and sets <paramref name="reason"/>.
    /// </summary>
    public static TransportParameters? TryParse(ReadOnlySpan<byte> source, out string? reason)
    {
        if (!ValidateStructure(source, out reason))
            return null;
        var parameters = new TransportParameters();
        var position = 0;
        while (position < source.Length)
        {
            var value = TransportParameterCodec.ReadNext(source, ref position, out var id);
            if (!parameters.TrySet(id, value))
            {
                reason = "malformed value of a transport parameter";
                return null;
            }
        }
        reason = parameters.FindForbiddenValue();
        return reason is null ? parameters : null;
    }

    /// <summary>
    /// Checks that a client sent no server-only parameters, and that the connection ids match the ids used in the handshake (RFC 9000
    /// §7.3). Returns the reason for a TRANSPORT_PARAMETER_ERROR, or null if the parameters are valid.
    /// </summary>
    /// <param name="senderIsServer">True when the parameters came from a server.</param>
    /// <param name="initialSource">The source connection id of the sender's first packet.</param>
    /// <param name="originalDestination">The destination id of our first Initial packet. Used only if the sender is a server.</param>
    /// <param name="retrySource">The source id of the Retry packet that we accepted, or null. Used only if the sender is a server.</param>
    public string? Validate(
        bool senderIsServer, in ConnectionId initialSource, in ConnectionId originalDestination, ConnectionId? retrySource)
    {
        if (InitialSourceConnectionId is not { } source || source != initialSource)
            return "initial_source_connection_id does not match";
        if (!senderIsServer)
        {
            var serverOnly = OriginalDestinationConnectionId is not null || RetrySourceConnectionId is not null
                || !StatelessResetToken.IsEmpty || HasPreferredAddress;
            return serverOnly ? "server-only parameter from a client" : null;
        }
        if (OriginalDestinationConnectionId is not { } original || original != originalDestination)
            return "original_destination_connection_id does not match";
        return RetrySourceConnectionId == retrySource ? null : "retry_source_connection_id does not match";
    }

    /// <summary>Stores a parameter, unless it is unknown. Returns false if its value is malformed.</summary>
    private bool TrySet(ulong id, ReadOnlySpan<byte> value)
    {
        var isInteger = VarInt.TryRead(value, out var integer, out var length) && length == value.Length;
        var isConnectionId = ConnectionId.TryRead(value, value.Length, out var connectionId);
        switch (id)
        {
            case TransportParameterId.OriginalDestinationConnectionId:
                OriginalDestinationConnectionId = connectionId;
                return isConnectionId;
            case TransportParameterId.InitialSourceConnectionId:
                InitialSourceConnectionId = connectionId;
                return isConnectionId;
            case TransportParameterId.RetrySourceConnectionId:
                RetrySourceConnectionId = connectionId;
                return isConnectionId;
            case TransportParameterId.MaxIdleTimeout:
                MaxIdleTimeoutMilliseconds = integer;
                return isInteger;
            case TransportParameterId.MaxUdpPayloadSize:
                MaxUdpPayloadSize = integer;
                return isInteger;
            case TransportParameterId.InitialMaxData:
                InitialMaxData = integer;
                return isInteger;
            case TransportParameterId.InitialMaxStreamDataBidiLocal:
                InitialMaxStreamDataBidiLocal = integer;
                return isInteger;
            case TransportParameterId.InitialMaxStreamDataBidiRemote:
                InitialMaxStreamDataBidiRemote = integer;
                return isInteger;
            case TransportParameterId.InitialMaxStreamDataUni:
                InitialMaxStreamDataUni = integer;
                return isInteger;
            case TransportParameterId.InitialMaxStreamsBidi:
                InitialMaxStreamsBidi = integer;
                return isInteger;
            case TransportParameterId.InitialMaxStreamsUni:
                InitialMaxStreamsUni = integer;
                return isInteger;
            case TransportParameterId.AckDelayExponent:
                AckDelayExponent = integer;
                return isInteger;
            case TransportParameterId.MaxAckDelay:
                MaxAckDelayMilliseconds = integer;
                return isInteger;
            case TransportParameterId.ActiveConnectionIdLimit:
                ActiveConnectionIdLimit = integer;
                return isInteger;
            case TransportParameterId.MaxDatagramFrameSize:
                MaxDatagramFrameSize = integer;
                return isInteger;
            case TransportParameterId.StatelessResetToken:
                StatelessResetToken = value.Length == ResetTokenLength ? value.ToArray() : null;
                return !StatelessResetToken.IsEmpty;
            case TransportParameterId.DisableActiveMigration:
                DisableActiveMigration = true;
                return value.IsEmpty;
            case TransportParameterId.PreferredAddress:
                HasPreferredAddress = true;
                return IsPreferredAddress(value);
            case TransportParameterId.InitialMaxPathId:
                InitialMaxPathId = (uint)integer;
                return isInteger && integer <= uint.MaxValue;
            case TransportParameterId.AddressDiscovery:
                AddressDiscovery = (AddressDiscoveryRole)integer;
                return isInteger && integer <= (ulong)AddressDiscoveryRole.Both;
            case TransportParameterId.NatTraversal:
                MaxPeerAddresses = value is [var count] ? count : default;
                return MaxPeerAddresses != 0;
            default:
                return true;
        }
    }

    private static bool IsPreferredAddress(ReadOnlySpan<byte> value)
    {
        if (value.Length <= PreferredAddressIdOffset)
            return false;
        int idLength = value[PreferredAddressIdOffset];
        return idLength is > 0 and <= ConnectionId.MaxLength
            && value.Length == PreferredAddressIdOffset + 1 + idLength + ResetTokenLength;
    }

    private string? FindForbiddenValue()
    {
        if (MaxUdpPayloadSize < MinUdpPayloadSize)
            return "max_udp_payload_size below 1200";
        if (InitialMaxStreamsBidi > FrameReader.MaxStreamCount || InitialMaxStreamsUni > FrameReader.MaxStreamCount)
            return "initial_max_streams above 2^60";
        if (AckDelayExponent > MaxAckDelayExponent)
            return "ack_delay_exponent above 20";
        if (MaxAckDelayMilliseconds >= MaxAckDelayLimit)
            return "max_ack_delay of 2^14 or more";
        return ActiveConnectionIdLimit < DefaultActiveConnectionIdLimit ? "active_connection_id_limit below 2" : null;
    }

    /// <summary>Checks that no parameter is truncated and that no id appears twice, including unknown ids.</summary>
    private static bool ValidateStructure(ReadOnlySpan<byte> source, out string? reason)
    {
        reason = "truncated transport parameters";
        var count = 0;
        for (var position = 0; position < source.Length; count++)
        {
            if (!TransportParameterCodec.TrySkip(source, ref position, out _))
                return false;
        }
        // The allocation is bounded: a parameter takes at least two bytes, so the id array is at most four times the size of the input.
        var ids = count <= MaxStackAllocatedIds ? stackalloc ulong[MaxStackAllocatedIds] : new ulong[count];
        ids = ids[..count];
        for (int i = 0, position = 0; i < count; i++)
            _ = TransportParameterCodec.TrySkip(source, ref position, out ids[i]);
        ids.Sort();
        for (var i = 1; i < count; i++)
        {
            if (ids[i] == ids[i - 1])
            {
                reason = "a transport parameter appears twice";
                return false;
            }
        }
        reason = null;
        return true;
    }
}
