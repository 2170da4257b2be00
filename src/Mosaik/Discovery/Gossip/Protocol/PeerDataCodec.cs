using System.Diagnostics.CodeAnalysis;
using System.Net;
using Mosaik.Postcard;
using Mosaik.Postcard.Converters;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Encodes and decodes the content of <see cref="PeerData"/>: an optional relay URL and UDP addresses.</summary>
internal static class PeerDataCodec
{
    private const int MinEncodedIPv4EndPointSize = 1 + 4 + 1; // address family, address, and the port as a varint

    /// <summary>
    /// Encodes the local relay URL and up to 16 UDP addresses. If the result is too long, omits UDP addresses starting with the last one,
    /// and finally omits the relay URL.
    /// </summary>
    public static PeerData Encode(EndpointAddress address, int maxLength = PeerData.MaxStoredLength)
    {
        TransportAddress.Ip[] addresses =
        [
            .. address.Addresses // already in wire order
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

        var relayOnlyData = Encode(relay, []);
        return relayOnlyData.Length <= maxLength ? relayOnlyData : Encode(null, []);
    }

    private static PeerData Encode(string? relay, ReadOnlySpan<TransportAddress.Ip> addresses)
    {
        var writer = new PostcardWriter(stackalloc byte[512]);
        writer.WriteOption(relay is not null);
        if (relay is not null)
            writer.WriteString(relay);
        writer.WriteCount(addresses.Length);
        foreach (var ip in addresses)
            IPEndPointCodec.Write(ref writer, new IPEndPoint(ip.Address, ip.Port));
        return new PeerData(writer.ToArrayAndDispose());
    }

    /// <summary>Decodes a peer's addresses. Empty data yields an empty list.</summary>
    public static bool TryDecode(PeerData data, [NotNullWhen(true)] out IReadOnlyList<TransportAddress>? addresses)
    {
        addresses = null;
        if (data.Length == 0)
        {
            addresses = [];
            return true;
        }

        var reader = new PostcardReader(data.Span);
        var relay = reader.ReadBool() ? reader.ReadString(int.MaxValue) : null;
        var endPoints = reader.ReadList(int.MaxValue, static (ref r) => IPEndPointCodec.TryRead(ref r, out var endPoint) ? endPoint : null, MinEncodedIPv4EndPointSize);
        if (!reader.Require(relay is null || Uri.TryCreate(relay, UriKind.Absolute, out _)))
            return false;
        var directAddresses = endPoints.OfType<IPEndPoint>().Select(static endPoint => new TransportAddress.Ip(endPoint.Address, endPoint.Port));
        addresses = relay is null ? [.. directAddresses] : [new TransportAddress.Relay(relay), .. directAddresses];
        return true;
    }
}
