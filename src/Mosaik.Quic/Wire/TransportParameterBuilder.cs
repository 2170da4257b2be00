using System.Runtime.InteropServices;

namespace Mosaik.Quic.Wire;

/// <summary>
/// Collects transport parameters during parsing. It decodes known parameters, skips unknown ones, and allocates the result once.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal ref struct TransportParameterBuilder
{
    /// <summary>The required length of the scratch buffer: one slot per RFC 9000 parameter id.</summary>
    public const int ScratchLength = (int)TransportParameterId.RetrySourceConnectionId + 1;

    // The offset of the connection id length in preferred_address (RFC 9000 §18.2). The length follows an IPv4 address and port and an IPv6
    // address and port, and precedes the non-empty id and the reset token.
    private const int PreferredAddressIdOffset = 4 + 2 + 16 + 2;

    private readonly Span<ulong> _integerValues;
    private ConnectionId? _originalDestination;
    private ConnectionId? _initialSource;
    private ConnectionId? _retrySource;
    private byte[]? _resetToken;
    private ulong _maxDatagramFrameSize;
    private uint? _initialMaxPathId;
    private AddressDiscoveryRole? _addressDiscovery;
    private byte _maxPeerAddresses;
    private bool _disableActiveMigration;
    private bool _hasPreferredAddress;

    /// <summary>
    /// Creates a builder with the defaults of RFC 9000 §18.2. <paramref name="scratch"/> is a scratch buffer with <see cref="ScratchLength"/>
    /// elements.
    /// </summary>
    public TransportParameterBuilder(Span<ulong> scratch)
    {
        _integerValues = scratch;
        _integerValues.Clear();
        _integerValues[(int)TransportParameterId.MaxUdpPayloadSize] = TransportParameters.DefaultMaxUdpPayloadSize;
        _integerValues[(int)TransportParameterId.AckDelayExponent] = TransportParameters.DefaultAckDelayExponent;
        _integerValues[(int)TransportParameterId.MaxAckDelay] = TransportParameters.DefaultMaxAckDelayMilliseconds;
        _integerValues[(int)TransportParameterId.ActiveConnectionIdLimit] = TransportParameters.DefaultActiveConnectionIdLimit;
    }

    /// <summary>Stores one parameter. Returns false if its value is malformed.</summary>
    public bool TrySet(ulong id, scoped ReadOnlySpan<byte> value)
    {
        switch (id)
        {
            case TransportParameterId.OriginalDestinationConnectionId:
                return TryReadConnectionId(value, ref _originalDestination);
            case TransportParameterId.InitialSourceConnectionId:
                return TryReadConnectionId(value, ref _initialSource);
            case TransportParameterId.RetrySourceConnectionId:
                return TryReadConnectionId(value, ref _retrySource);
            case TransportParameterId.StatelessResetToken:
                if (value.Length != TransportParameters.ResetTokenLength)
                    return false;
                _resetToken = value.ToArray();
                return true;
            case TransportParameterId.DisableActiveMigration:
                _disableActiveMigration = true;
                return value.IsEmpty;
            case TransportParameterId.PreferredAddress:
                _hasPreferredAddress = true;
                return IsPreferredAddress(value);
            case TransportParameterId.MaxDatagramFrameSize:
                return VarInt.TryRead(value, out _maxDatagramFrameSize, out var size) && size == value.Length;
            case TransportParameterId.InitialMaxPathId:
                _initialMaxPathId = (uint?)ReadBoundedVarInt(uint.MaxValue, value);
                return _initialMaxPathId is not null;
            case TransportParameterId.AddressDiscovery:
                _addressDiscovery = (AddressDiscoveryRole?)ReadBoundedVarInt((ulong)AddressDiscoveryRole.Both, value);
                return _addressDiscovery is not null;
            case TransportParameterId.NatTraversal:
                _maxPeerAddresses = value is [var count] ? count : default;
                return _maxPeerAddresses != 0;
            case > TransportParameterId.RetrySourceConnectionId: // unknown parameters are ignored
                return true;
            default:
                return VarInt.TryRead(value, out _integerValues[(int)id], out var length) && length == value.Length;
        }
    }

    public readonly TransportParameters Build() => new()
    {
        OriginalDestinationConnectionId = _originalDestination,
        MaxIdleTimeoutMilliseconds = _integerValues[(int)TransportParameterId.MaxIdleTimeout],
        StatelessResetToken = _resetToken,
        MaxUdpPayloadSize = _integerValues[(int)TransportParameterId.MaxUdpPayloadSize],
        InitialMaxData = _integerValues[(int)TransportParameterId.InitialMaxData],
        InitialMaxStreamDataBidiLocal = _integerValues[(int)TransportParameterId.InitialMaxStreamDataBidiLocal],
        InitialMaxStreamDataBidiRemote = _integerValues[(int)TransportParameterId.InitialMaxStreamDataBidiRemote],
        InitialMaxStreamDataUni = _integerValues[(int)TransportParameterId.InitialMaxStreamDataUni],
        InitialMaxStreamsBidi = _integerValues[(int)TransportParameterId.InitialMaxStreamsBidi],
        InitialMaxStreamsUni = _integerValues[(int)TransportParameterId.InitialMaxStreamsUni],
        AckDelayExponent = _integerValues[(int)TransportParameterId.AckDelayExponent],
        MaxAckDelayMilliseconds = _integerValues[(int)TransportParameterId.MaxAckDelay],
        DisableActiveMigration = _disableActiveMigration,
        HasPreferredAddress = _hasPreferredAddress,
        ActiveConnectionIdLimit = _integerValues[(int)TransportParameterId.ActiveConnectionIdLimit],
        InitialSourceConnectionId = _initialSource,
        RetrySourceConnectionId = _retrySource,
        MaxDatagramFrameSize = _maxDatagramFrameSize,
        InitialMaxPathId = _initialMaxPathId,
        AddressDiscovery = _addressDiscovery,
        MaxPeerAddresses = _maxPeerAddresses,
    };

    private static ulong? ReadBoundedVarInt(ulong maxValue, ReadOnlySpan<byte> value) =>
        VarInt.TryRead(value, out var number, out var length) && length == value.Length && number <= maxValue ? number : null;

    private static bool TryReadConnectionId(ReadOnlySpan<byte> value, ref ConnectionId? target)
    {
        if (!ConnectionId.TryRead(value, value.Length, out var id))
            return false;
        target = id;
        return true;
    }

    private static bool IsPreferredAddress(ReadOnlySpan<byte> value)
    {
        if (value.Length <= PreferredAddressIdOffset)
            return false;
        int idLength = value[PreferredAddressIdOffset];
        return idLength is > 0 and <= ConnectionId.MaxLength
            && value.Length == PreferredAddressIdOffset + 1 + idLength + TransportParameters.ResetTokenLength;
    }
}
