using System.Net;
using System.Text;
using System.Text.Unicode;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// A view of one encoded <see cref="TransportAddress"/>. It lets a signed peer entry be checked for order and canonical form without
/// allocating address objects. A custom address belongs to another implementation's transport. Its data is either inline (padded to a fixed
/// size) or length-prefixed.
/// </summary>
internal ref struct RawTransportAddress
{
    /// <summary>The minimum encoded size, which is that of a relay with an empty URL.</summary>
    public const int MinimumSize = 2;

    private const int RelayKind = 0, IpKind = 1, CustomKind = 2, KindCount = 3;
    private const int Ipv4Family = 0, AddressFamilyCount = 2;
    private const int InlineEncoding = 0, LengthPrefixedEncoding = 1, CustomEncodingCount = 2;

    private uint _kind;
    private uint _familyOrEncoding; // the family of an IP address, or the encoding of a custom address
    private ulong _transportId;
    private int _portOrLength; // the port of an IP address, or the data length of an inline custom address
    private ReadOnlySpan<byte> _bytes;

    /// <summary>Reads one address, validating only its lengths and variant tags.</summary>
    public static bool TryRead(scoped ref PostcardReader reader, out RawTransportAddress address)
    {
        address = default;
        if (!reader.TryReadVariant(KindCount, out address._kind))
            return false;
        switch (address._kind)
        {
            case RelayKind:
                return reader.TryReadBytes(out address._bytes);
            case IpKind:
                if (!reader.TryReadVariant(AddressFamilyCount, out address._familyOrEncoding)
                    || !reader.TryReadRaw(address._familyOrEncoding == Ipv4Family ? 4 : 16, out address._bytes)
                    || !reader.TryReadUInt16(out var port))
                {
                    return false;
                }
                address._portOrLength = port;
                return true;
            default:
                if (!reader.TryReadUInt64(out address._transportId) || !reader.TryReadVariant(CustomEncodingCount, out address._familyOrEncoding))
                    return false;
                return address._familyOrEncoding == LengthPrefixedEncoding
                    ? reader.TryReadBytes(out address._bytes)
                    : TryReadInline(ref reader, out address._portOrLength, out address._bytes);
        }
    }

    /// <summary>Compares by kind (relay &lt; IP &lt; custom), then by fields. This differs from the order of the encoded bytes.</summary>
    public readonly int Compare(in RawTransportAddress other)
    {
        if (_kind != other._kind)
            return _kind.CompareTo(other._kind);
        var order = _transportId.CompareTo(other._transportId);
        if (order == 0)
            order = _familyOrEncoding.CompareTo(other._familyOrEncoding);
        if (order != 0)
            return order;
        var bytesOrder = _bytes.SequenceCompareTo(other._bytes);
        var numberOrder = _portOrLength.CompareTo(other._portOrLength);
        // IP addresses sort by bytes and then port, inline custom addresses by length and then bytes.
        if (_kind == CustomKind && numberOrder != 0)
            return numberOrder;
        return bytesOrder != 0 ? bytesOrder : numberOrder;
    }

    /// <summary>Whether the address is canonical. Only a relay URL can be non-canonical.</summary>
    public readonly bool IsCanonical =>
        _kind != RelayKind || (Ascii.IsValid(_bytes) && ForeignRelayUrl.IsCanonical(Encoding.Latin1.GetString(_bytes))); // Latin-1 covers ASCII

    /// <summary>Creates the address object. Returns null for an invalid relay URL.</summary>
    public readonly TransportAddress? ToAddress() => _kind switch
    {
        RelayKind => Utf8.IsValid(_bytes) && ValidateUrl(Encoding.UTF8.GetString(_bytes)) is { } url
            ? new TransportAddress.Relay(url)
            : null,
        IpKind => new TransportAddress.Ip(new IPAddress(_bytes), _portOrLength),
        _ when _familyOrEncoding == InlineEncoding => new TransportAddress.Custom(_transportId, isInline: true, _bytes, _portOrLength),
        _ => new TransportAddress.Custom(_transportId, isInline: false, _bytes, _bytes.Length),
    };

    private static string? ValidateUrl(string text) =>
        ForeignRelayUrl.IsCanonical(text) || Uri.TryCreate(text, UriKind.Absolute, out _) ? text : null;

    private static bool TryReadInline(scoped ref PostcardReader reader, out int size, out ReadOnlySpan<byte> bytes)
    {
        var start = reader.Position;
        var hasSize = reader.TryReadByte(out var raw);
        size = raw;
        bytes = default;
        if (!hasSize)
            return false;
        if (size > TransportAddress.Custom.InlineCapacity)
            return reader.Fail(PostcardError.InvalidValue, start);
        return reader.TryReadRaw(TransportAddress.Custom.InlineCapacity, out bytes);
    }
}
