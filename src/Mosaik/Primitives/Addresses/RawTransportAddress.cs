using System.Net;
using System.Text;
using System.Text.Unicode;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// A view of one encoded <see cref="TransportAddress"/>. It lets a signed peer entry be checked for order and canonical form without
/// allocating address objects.
/// </summary>
internal ref struct RawTransportAddress
{
    /// <summary>The minimum encoded size, which is that of a relay with an empty URL.</summary>
    public const int MinimumSize = 2;

    private const int Relay = 0, Ip = 1, Custom = 2, Kinds = 3;
    private const int Families = 2, Forms = 2;

    private uint _kind;
    private uint _form; // the address family of an IP address; for a custom address, 0 if inline and 1 if length-prefixed
    private ulong _transport;
    private int _number; // the port of an IP address, or the data length of an inline custom address
    private ReadOnlySpan<byte> _bytes;

    /// <summary>Reads one address, validating only its lengths and variant tags.</summary>
    public static bool TryRead(scoped ref PostcardReader reader, out RawTransportAddress address)
    {
        address = default;
        if (!reader.TryReadVariant(Kinds, out address._kind))
            return false;
        switch (address._kind)
        {
            case Relay:
                return reader.TryReadBytes(out address._bytes);
            case Ip:
                if (!reader.TryReadVariant(Families, out address._form)
                    || !reader.TryReadRaw(address._form == 0 ? 4 : 16, out address._bytes)
                    || !reader.TryReadUInt16(out var port))
                {
                    return false;
                }
                address._number = port;
                return true;
            default:
                if (!reader.TryReadUInt64(out address._transport) || !reader.TryReadVariant(Forms, out address._form))
                    return false;
                return address._form == 1
                    ? reader.TryReadBytes(out address._bytes)
                    : TryReadInline(ref reader, out address._number, out address._bytes);
        }
    }

    /// <summary>Compares by kind (relay &lt; IP &lt; custom), then by fields. This differs from the order of the encoded bytes.</summary>
    public readonly int Compare(in RawTransportAddress other)
    {
        if (_kind != other._kind)
            return _kind.CompareTo(other._kind);
        var order = _transport.CompareTo(other._transport);
        if (order == 0)
            order = _form.CompareTo(other._form);
        if (order != 0)
            return order;
        var byBytes = _bytes.SequenceCompareTo(other._bytes);
        var byNumber = _number.CompareTo(other._number);
        // IP addresses sort by bytes and then port, inline custom addresses by length and then bytes.
        return _kind == Custom ? (byNumber != 0 ? byNumber : byBytes) : byBytes != 0 ? byBytes : byNumber;
    }

    /// <summary>Whether the address is canonical. Only a relay URL can be non-canonical.</summary>
    public readonly bool IsCanonical
    {
        get
        {
            if (_kind != Relay)
                return true;
            // A canonical URL is ASCII, so it can be decoded as Latin-1.
            return Ascii.IsValid(_bytes) && ForeignRelayUrl.IsCanonical(Encoding.Latin1.GetString(_bytes));
        }
    }

    /// <summary>Creates the address object. Returns null for an invalid relay URL.</summary>
    public readonly TransportAddress? ToAddress() => _kind switch
    {
        Relay => Utf8.IsValid(_bytes) && ToUrl(Encoding.UTF8.GetString(_bytes)) is { } url
            ? new TransportAddress.Relay(url)
            : null,
        Ip => new TransportAddress.Ip(new IPAddress(_bytes), _number),
        _ => new TransportAddress.Custom(_transport, _form == 0, _bytes, _form == 0 ? _number : _bytes.Length),
    };

    private static string? ToUrl(string text) =>
        ForeignRelayUrl.IsCanonical(text) || Uri.TryCreate(text, UriKind.Absolute, out _) ? text : null;

    private static bool TryReadInline(scoped ref PostcardReader reader, out int size, out ReadOnlySpan<byte> bytes)
    {
        var start = reader.Position;
        var read = reader.TryReadByte(out var raw);
        size = raw;
        bytes = default;
        return read
            && (size <= TransportAddress.Custom.InlineCapacity || reader.Fail(PostcardError.InvalidValue, start))
            && reader.TryReadRaw(TransportAddress.Custom.InlineCapacity, out bytes);
    }
}
