using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Net;

namespace Mosaik.Relay.Protocol;

/// <summary>
/// Encodes and decodes STUN Binding messages (RFC 8489 §3): a request without attributes, and a success response with XOR-MAPPED-ADDRESS.
/// </summary>
/// <remarks>
/// A node sends the request from its QUIC socket to learn that socket's public address. <see cref="IsMessage"/> distinguishes responses
/// from QUIC packets (RFC 9443).
/// </remarks>
internal static class StunBinding
{
    public const int TransactionIdLength = 12;

    public const int RequestLength = HeaderLength;

    // The longest response is an error, with the attributes ERROR-CODE and UNKNOWN-ATTRIBUTES (2 bytes per type).
    public const int MaxResponseLength = HeaderLength + (2 * AttributeHeaderLength) + (2 * MaxUnknownAttributes) + ErrorCodeValueLength;

    // Layouts, with sizes in bytes. Header: type (2), body length (2), magic cookie (4), transaction id (12).
    // Attribute: type (2), value length (2), value padded to a multiple of 4. Address value: zero (1), family (1), port (2), IP (4 or 16).
    private const int HeaderLength = 20, AttributeHeaderLength = 4, CookieOffset = 4, TransactionIdOffset = 8, IpOffset = 4;
    private const int MaxUnknownAttributes = 8;
    private const int ErrorCodeValueLength = 4 + 20; // the code and the reason phrase
    private const ushort BindingRequest = 0x0001, BindingSuccess = 0x0101, BindingError = 0x0111;
    private const ushort XorMappedAddress = 0x0020, ErrorCode = 0x0009, UnknownAttributes = 0x000a, FirstOptionalAttribute = 0x8000;
    private const byte FamilyV4 = 1, FamilyV6 = 2;
    private const uint MagicCookie = 0x2112a442;

    /// <summary>Whether a datagram is a STUN message. STUN messages start with two zero bits, which QUIC packets never do.</summary>
    public static bool IsMessage(ReadOnlySpan<byte> datagram) =>
        datagram.Length >= HeaderLength && datagram[0] < 0x40 && BinaryPrimitives.ReadUInt32BigEndian(datagram[CookieOffset..]) == MagicCookie
        && BinaryPrimitives.ReadUInt16BigEndian(datagram[2..]) == datagram.Length - HeaderLength && datagram.Length % 4 == 0;

    /// <summary>Writes a request.</summary>
    /// <param name="buffer">The output buffer, of at least <see cref="RequestLength"/> bytes.</param>
    /// <param name="transactionId">12 random bytes that match the response to the request.</param>
    public static void WriteRequest(Span<byte> buffer, ReadOnlySpan<byte> transactionId) => WriteHeader(buffer, BindingRequest, 0, transactionId);

    public static bool TryReadRequest(ReadOnlySpan<byte> datagram, out ReadOnlySpan<byte> transactionId)
    {
        var isRequest = IsMessage(datagram) && BinaryPrimitives.ReadUInt16BigEndian(datagram) == BindingRequest;
        transactionId = isRequest ? datagram.Slice(TransactionIdOffset, TransactionIdLength) : default;
        return isRequest;
    }

    /// <summary>
    /// Responds with the request's source address, or with error 420 if the request has unknown comprehension-required attributes (RFC 8489
    /// §6.3.1). Credential attributes are ignored, because this server requires no authentication.
    /// </summary>
    /// <param name="buffer">The output buffer, of at least <see cref="MaxResponseLength"/> bytes.</param>
    /// <param name="request">The request.</param>
    /// <param name="source">The request's source endpoint.</param>
    /// <returns>The length of the response, or 0 if the datagram is not a valid request.</returns>
    public static int HandleRequest(Span<byte> buffer, ReadOnlySpan<byte> request, IPEndPoint source)
    {
        if (!TryReadRequest(request, out var transactionId))
            return 0;
        Span<ushort> unknownTypes = stackalloc ushort[MaxUnknownAttributes];
        var count = 0;
        for (var rest = request[HeaderLength..]; rest.Length >= AttributeHeaderLength;)
        {
            var type = BinaryPrimitives.ReadUInt16BigEndian(rest);
            var length = AttributeHeaderLength + PadToMultipleOf4(BinaryPrimitives.ReadUInt16BigEndian(rest[2..]));
            if (length > rest.Length)
                return 0;
            if (type < FirstOptionalAttribute && !IsCredentialAttribute(type) && count < MaxUnknownAttributes)
                unknownTypes[count++] = type;
            rest = rest[length..];
        }

        return count == 0 ? WriteResponse(buffer, transactionId, source) : WriteError(buffer, transactionId, unknownTypes[..count]);
    }

    private static int PadToMultipleOf4(int length) => (length + 3) & ~3;

    // USERNAME, MESSAGE-INTEGRITY, REALM, NONCE, MESSAGE-INTEGRITY-SHA256, PASSWORD-ALGORITHM and USERHASH.
    private static bool IsCredentialAttribute(ushort type) => type is 0x0006 or 0x0008 or 0x0014 or 0x0015 or 0x001c or 0x001d or 0x001e;

    private static int WriteError(Span<byte> buffer, ReadOnlySpan<byte> transactionId, ReadOnlySpan<ushort> unknownTypes)
    {
        var reason = "Attribute is unknown"u8; // 20 bytes need no padding
        var errorCode = buffer[HeaderLength..];
        var unknownAttributes = errorCode[(AttributeHeaderLength + ErrorCodeValueLength)..];
        BinaryPrimitives.WriteUInt16BigEndian(errorCode, ErrorCode);
        BinaryPrimitives.WriteUInt16BigEndian(errorCode[2..], ErrorCodeValueLength);
        BinaryPrimitives.WriteUInt32BigEndian(errorCode[4..], (4 << 8) | 20); // error 420: class 4, number 20
        reason.CopyTo(errorCode[8..]);

        var listLength = sizeof(ushort) * unknownTypes.Length;
        BinaryPrimitives.WriteUInt16BigEndian(unknownAttributes, UnknownAttributes);
        BinaryPrimitives.WriteUInt16BigEndian(unknownAttributes[2..], (ushort)listLength);
        for (var i = 0; i < unknownTypes.Length; i++)
            BinaryPrimitives.WriteUInt16BigEndian(unknownAttributes[(AttributeHeaderLength + (sizeof(ushort) * i))..], unknownTypes[i]);
        var paddedLength = PadToMultipleOf4(listLength);
        unknownAttributes.Slice(AttributeHeaderLength + listLength, paddedLength - listLength).Clear();
        var length = (2 * AttributeHeaderLength) + ErrorCodeValueLength + paddedLength;
        WriteHeader(buffer, BindingError, length, transactionId);
        return HeaderLength + length;
    }

    /// <summary>Writes the success response for <see cref="HandleRequest"/>, and returns its length.</summary>
    public static int WriteResponse(Span<byte> buffer, ReadOnlySpan<byte> transactionId, IPEndPoint source)
    {
        var address = source.Address.IsIPv4MappedToIPv6 ? source.Address.MapToIPv4() : source.Address;
        var value = buffer[(HeaderLength + AttributeHeaderLength)..];
        address.TryWriteBytes(value[IpOffset..], out var ipLength);
        var valueLength = IpOffset + ipLength;
        WriteHeader(buffer, BindingSuccess, AttributeHeaderLength + valueLength, transactionId);
        BinaryPrimitives.WriteUInt16BigEndian(buffer[HeaderLength..], XorMappedAddress);
        BinaryPrimitives.WriteUInt16BigEndian(buffer[(HeaderLength + 2)..], (ushort)valueLength);
        value[0] = 0;
        value[1] = ipLength == 4 ? FamilyV4 : FamilyV6;
        BinaryPrimitives.WriteUInt16BigEndian(value[2..], (ushort)(source.Port ^ (MagicCookie >> 16)));
        XorAddress(value.Slice(IpOffset, ipLength), buffer);
        return HeaderLength + AttributeHeaderLength + valueLength;
    }

    /// <summary>Reads this node's address, as the server observed it, from the response to the request with the given id.</summary>
    public static bool TryReadResponse(
        ReadOnlySpan<byte> datagram, ReadOnlySpan<byte> transactionId, [NotNullWhen(true)] out IPEndPoint? address)
    {
        address = null;
        if (!IsMessage(datagram) || BinaryPrimitives.ReadUInt16BigEndian(datagram) != BindingSuccess
            || !datagram.Slice(TransactionIdOffset, TransactionIdLength).SequenceEqual(transactionId))
            return false;
        for (var rest = datagram[HeaderLength..]; rest.Length >= AttributeHeaderLength;)
        {
            int type = BinaryPrimitives.ReadUInt16BigEndian(rest), length = BinaryPrimitives.ReadUInt16BigEndian(rest[2..]);
            var paddedLength = AttributeHeaderLength + PadToMultipleOf4(length);
            if (paddedLength > rest.Length)
                return false;
            if (type == XorMappedAddress)
                return TryReadAddress(rest.Slice(AttributeHeaderLength, length), datagram, out address);
            rest = rest[paddedLength..]; // ignore other attributes
        }

        return false;
    }

    private static bool TryReadAddress(ReadOnlySpan<byte> value, ReadOnlySpan<byte> message, [NotNullWhen(true)] out IPEndPoint? address)
    {
        address = null;
        if (value.Length < IpOffset || (value[1], value.Length) is not ((FamilyV4, IpOffset + 4) or (FamilyV6, IpOffset + 16)))
            return false;
        Span<byte> bytes = stackalloc byte[16];
        bytes = bytes[..(value.Length - IpOffset)];
        value[IpOffset..].CopyTo(bytes);
        XorAddress(bytes, message);
        address = new IPEndPoint(new IPAddress(bytes), BinaryPrimitives.ReadUInt16BigEndian(value[2..]) ^ (int)(MagicCookie >> 16));
        return true;
    }

    private static void WriteHeader(Span<byte> buffer, ushort type, int length, ReadOnlySpan<byte> transactionId)
    {
        BinaryPrimitives.WriteUInt16BigEndian(buffer, type);
        BinaryPrimitives.WriteUInt16BigEndian(buffer[2..], (ushort)length);
        BinaryPrimitives.WriteUInt32BigEndian(buffer[CookieOffset..], MagicCookie);
        transactionId[..TransactionIdLength].CopyTo(buffer[TransactionIdOffset..]);
    }

    /// <summary>
    /// XORs the address with the header's magic cookie and transaction id. STUN obfuscates the address because some NATs rewrite addresses
    /// that they find in payloads.
    /// </summary>
    private static void XorAddress(Span<byte> address, ReadOnlySpan<byte> message)
    {
        for (var i = 0; i < address.Length; i++)
            address[i] ^= message[CookieOffset + i];
    }
}
