using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes IPAddress as Rust's IpAddr: tag 0 followed by 4 bytes, or tag 1 followed by 16 bytes. The scope id is not encoded.</summary>
internal readonly struct IPAddressCodec : IValueCodec<IPAddress>
{
    private const byte IPv4Tag = 0;
    private const byte IPv6Tag = 1;

    public static int MinimumSize => 5;

    public static void Write(ref PostcardWriter writer, IPAddress value)
    {
        if (value is null)
            NullValue.Throw<IPAddress>();
        var isV4 = value.AddressFamily == AddressFamily.InterNetwork;
        writer.WriteByte(isV4 ? IPv4Tag : IPv6Tag);
        value.TryWriteBytes(writer.Take(isV4 ? 4 : 16), out _);
    }

    public static bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out IPAddress value)
    {
        value = null;
        if (!reader.TryReadVariant(2, out var family) || !reader.TryReadRaw(family == IPv4Tag ? 4 : 16, out var octets))
            return false;
        value = new IPAddress(octets);
        return true;
    }
}

/// <summary>Encodes IPEndPoint as Rust's SocketAddr: the address and a varint port.</summary>
internal readonly struct IPEndPointCodec : IValueCodec<IPEndPoint>
{
    public static int MinimumSize => 6;

    public static void Write(ref PostcardWriter writer, IPEndPoint value)
    {
        if (value is null)
            NullValue.Throw<IPEndPoint>();
        IPAddressCodec.Write(ref writer, value.Address);
        writer.WriteUInt16((ushort)value.Port);
    }

    public static bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out IPEndPoint value)
    {
        value = null;
        if (!IPAddressCodec.TryRead(ref reader, out var address) || !reader.TryReadUInt16(out var port))
            return false;
        value = new IPEndPoint(address, port);
        return true;
    }
}
