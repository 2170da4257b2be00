using System.Diagnostics.CodeAnalysis;
using System.Net;
using Mosaik.Postcard;
using Mosaik.Postcard.Converters;

namespace Mosaik.Primitives;

// Postcard encoding: the 32-byte id, a varint count, and the addresses in ascending order.
public sealed partial class EndpointAddress
{
    /// <summary>Encodes the address in the postcard binary format.</summary>
    /// <returns>A new array.</returns>
    public byte[] Encode()
    {
        var writer = new PostcardWriter(stackalloc byte[512]);
        Write(ref writer);
        return writer.ToArrayAndDispose();
    }

    /// <summary>Decodes an address from the postcard binary format. Trailing bytes are ignored.</summary>
    /// <param name="bytes">The encoded address, which may be untrusted input.</param>
    /// <param name="address">The address.</param>
    /// <returns>
    /// False if the bytes are malformed, the id is not a valid public key, or a relay URL is invalid; otherwise true.
    /// </returns>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out EndpointAddress? address)
    {
        var reader = new PostcardReader(bytes);
        return TryRead(ref reader, out address);
    }

    internal void Write(ref PostcardWriter writer)
    {
        Id.CopyTo(writer.Take(PeerId.Length));
        // Addresses that differ only in their IPv6 scope id have the same encoding, so write only the first. Such addresses are adjacent in
        // the sort order.
        var count = 0;
        for (var i = 0; i < Addresses.Length; i++)
            count += IsSameOnWireAsPrevious(i) ? 0 : 1;
        writer.WriteCount(count);
        for (var i = 0; i < Addresses.Length; i++)
        {
            if (!IsSameOnWireAsPrevious(i))
                Write(ref writer, Addresses[i]);
        }
    }

    internal static bool TryRead(ref PostcardReader reader, [NotNullWhen(true)] out EndpointAddress? value)
    {
        value = null;
        var start = reader.Position;
        if (!reader.TryReadRaw(PeerId.Length, out var raw))
            return false;
        if (!PeerId.TryFromRaw(raw, out var id))
            return reader.Fail(PostcardError.InvalidValue, start);
        var addresses = new List<TransportAddress>();
        if (!TryReadAddresses(ref reader, addresses))
            return false;
        value = new EndpointAddress(id, addresses);
        return true;
    }

    /// <summary>
    /// Reads the address list into <paramref name="destination"/>. If that is null, only validates the list, without allocating address
    /// objects. If the reader requires canonical form, the addresses must be in strictly ascending order and relay URLs must be canonical.
    /// </summary>
    internal static bool TryReadAddresses(scoped ref PostcardReader reader, List<TransportAddress>? destination)
    {
        if (!reader.TryReadCount(RawTransportAddress.MinimumSize, out var count))
            return false;
        RawTransportAddress previous = default;
        for (var i = 0; i < count; i++)
        {
            var start = reader.Position;
            if (!RawTransportAddress.TryRead(ref reader, out var address))
                return false;
            if (reader.IsCanonical && ((i > 0 && previous.Compare(address) >= 0) || !address.IsCanonical))
                return reader.Fail(PostcardError.NotCanonical, start);
            if (destination is not null)
            {
                if (address.ToAddress() is not { } transportAddress)
                    return reader.Fail(PostcardError.InvalidValue, start);
                destination.Add(transportAddress);
            }
            previous = address;
        }
        return true;
    }

    private bool IsSameOnWireAsPrevious(int index) =>
        index > 0
        && Addresses[index] is TransportAddress.Ip ip
        && Addresses[index - 1] is TransportAddress.Ip previous
        && ip.Port == previous.Port
        && RemoveScopeId(ip.Address).Equals(RemoveScopeId(previous.Address));

    private static IPAddress RemoveScopeId(IPAddress address) =>
        address.AddressFamily == System.Net.Sockets.AddressFamily.InterNetworkV6 && address.ScopeId != 0
            ? new IPAddress(address.GetAddressBytes())
            : address;

    private static void Write(ref PostcardWriter writer, TransportAddress address)
    {
        writer.WriteVariant((uint)address.Kind);
        switch (address)
        {
            case TransportAddress.Relay relay:
                writer.WriteString(relay.Url);
                break;
            case TransportAddress.Ip ip:
                IPAddressCodec.Write(ref writer, ip.Address);
                writer.WriteUInt16((ushort)ip.Port);
                break;
            case TransportAddress.Custom custom:
                writer.WriteUInt64(custom.Transport);
                // Short addresses use the inline encoding, which is padded to a fixed length.
                writer.WriteVariant(custom.IsInline ? 0u : 1u);
                if (custom.IsInline)
                {
                    writer.WriteByte((byte)custom.Data.Length);
                    writer.WriteRaw(custom.Raw);
                }
                else
                {
                    writer.WriteBytes(custom.Raw);
                }
                break;
        }
    }
}
