using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Text;
using System.Text.Unicode;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The content of <see cref="PeerData"/>: one relay and UDP addresses.</summary>
internal static class PeerDataCodec
{
    private const uint V4 = 0, Families = 2;
    private const int MinimumAddressSize = 1 + 4 + 1;

    /// <summary>
    /// What a node tells of its own published address, which holds 16 UDP addresses at most; the last ones, then the
    /// relay, are left out if it would be too long.
    /// </summary>
    public static PeerData Encode(EndpointAddress address, int maxLength = PeerData.MaxStored)
    {
        TransportAddress.Ip[] addresses =
        [
            .. address.Addresses // in the order of the wire
                .OfType<TransportAddress.Ip>()
                .Take(EndpointAddress.MaxPublishedEndPoints),
        ];
        var relay = address.Relays.FirstOrDefault();
        for (var count = addresses.Length; count > 0; count--)
        {
            var data = Encode(relay, addresses.AsSpan(0, count));
            if (data.Length <= maxLength)
                return data;
        }

        var relayAlone = Encode(relay, []);
        return relayAlone.Length <= maxLength ? relayAlone : Encode(null, []);
    }

    private static PeerData Encode(string? relay, ReadOnlySpan<TransportAddress.Ip> addresses)
    {
        var writer = new PostcardWriter(stackalloc byte[512]);
        writer.WriteOption(relay is not null);
        if (relay is not null)
            writer.WriteString(relay);
        writer.WriteCount(addresses.Length);
        foreach (var ip in addresses)
            Write(ref writer, ip);
        return new PeerData(writer.Finish());
    }

    /// <summary>Decodes what a peer told, or was told, of somebody. Empty data mean that nothing is known.</summary>
    public static bool TryDecode(PeerData data, [NotNullWhen(true)] out IReadOnlyList<TransportAddress>? addresses)
    {
        addresses = null;
        if (data.Length == 0)
        {
            addresses = [];
            return true;
        }

        var found = new List<TransportAddress>();
        var reader = new PostcardReader(data.Span);
        if (!TryReadRelay(ref reader, found) || !reader.TryReadCount(MinimumAddressSize, out var count))
            return false;
        for (var i = 0; i < count; i++)
        {
            if (!reader.TryReadVariant(Families, out var family)
                || !reader.TryReadRaw(family == V4 ? 4 : 16, out var octets)
                || !reader.TryReadUInt16(out var port))
            {
                return false;
            }

            found.Add(new TransportAddress.Ip(new IPAddress(octets), port));
        }

        addresses = found;
        return true;
    }

    private static bool TryReadRelay(ref PostcardReader reader, List<TransportAddress> found)
    {
        if (!reader.TryReadOption(out var isSome))
            return false;
        if (!isSome)
            return true;
        if (!reader.TryReadBytes(out var text) || !Utf8.IsValid(text))
            return false;
        var url = Encoding.UTF8.GetString(text);
        if (!Uri.TryCreate(url, UriKind.Absolute, out _))
            return false;
        found.Add(new TransportAddress.Relay(url));
        return true;
    }

    private static void Write(ref PostcardWriter writer, TransportAddress.Ip ip)
    {
        Span<byte> octets = stackalloc byte[16];
        ip.Address.TryWriteBytes(octets, out var length);
        writer.WriteVariant(length == 4 ? V4 : 1);
        writer.WriteRaw(octets[..length]);
        writer.WriteUInt16((ushort)ip.Port);
    }
}
