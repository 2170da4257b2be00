using System.Buffers.Text;
using System.Collections.Immutable;
using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Bootstrap;

/// <summary>Selects the addresses that a node publishes in the shared DHT record, and converts them to and from strings.</summary>
internal static class DhtAddressCodec
{
    private const int MaxPublishedAddresses = 4;
    private const int MaxParsedAddresses = 8;
    private const int MaxRelayUrlLength = 120;
    private const int IPv4EndPointBytes = 6, IPv6EndPointBytes = 18; // the address and a two-byte port

    /// <summary>The kinds of addresses, the most widely reachable first.</summary>
    private enum Rank { PublicIPv4, Relay, PublicIPv6, PrivateIPv4, PrivateIPv6, Loopback, Unpublishable }

    /// <summary>
    /// Picks at most one address of each kind, such as public IPv4 or relay, with the most widely reachable first. A loopback address is
    /// picked only if there is no other address.
    /// </summary>
    public static ImmutableArray<TransportAddress> SelectForPublishing(EndpointAddress localAddress)
    {
        TransportAddress[] bestPerRank = [.. SortByReachability(localAddress).DistinctBy(GetRank)];
        return [.. bestPerRank.Where(a => bestPerRank.Length == 1 || GetRank(a) != Rank.Loopback).Take(MaxPublishedAddresses)];
    }

    /// <summary>Returns all publishable addresses, the most widely reachable first.</summary>
    public static IEnumerable<TransportAddress> SortByReachability(EndpointAddress localAddress) =>
        localAddress.Addresses.Where(static a => GetRank(a) != Rank.Unpublishable).OrderBy(GetRank);

    /// <summary>
    /// Formats an IP endpoint as <c>4=</c> or <c>6=</c> followed by the base64 address and port, or a relay as <c>r=</c> followed by its
    /// URL.
    /// </summary>
    public static string Write(TransportAddress address)
    {
        if (address is TransportAddress.Relay relay)
            return $"r={relay.Url}";
        var endPoint = ((TransportAddress.Ip)address).ToEndPoint(); // only relay and IP addresses are published
        byte[] bytes = [.. endPoint.Address.GetAddressBytes(), (byte)(endPoint.Port >> 8), (byte)endPoint.Port];
        return $"{(bytes.Length == IPv4EndPointBytes ? 4 : 6)}={Base64Url.EncodeToString(bytes)}";
    }

    /// <summary>Parses the addresses in a list of strings, skipping all other strings.</summary>
    public static IEnumerable<TransportAddress> Read(IEnumerable<string> txtStrings) => txtStrings.Select(Read).OfType<TransportAddress>().Take(MaxParsedAddresses);

    private static TransportAddress? Read(string text)
    {
        if (text.StartsWith("r=", StringComparison.Ordinal) && RelayUrl.IsCanonical(text.AsSpan(2)))
            return new TransportAddress.Relay(text[2..]);
        if (text is not ['4' or '6', '=', ..])
            return null;
        var length = text[0] == '4' ? IPv4EndPointBytes : IPv6EndPointBytes;
        var base64 = text.AsSpan(2);
        Span<byte> bytes = stackalloc byte[IPv6EndPointBytes];
        if (!Base64Url.IsValid(base64, out var decodedLength) || decodedLength != length || !Base64Url.TryDecodeFromChars(base64, bytes, out _))
            return null;
        var port = (bytes[length - 2] << 8) | bytes[length - 1];
        return port == 0 ? null : new TransportAddress.Ip(new IPEndPoint(new IPAddress(bytes[..(length - 2)]), port));
    }

    private static Rank GetRank(TransportAddress address) => address switch
    {
        TransportAddress.Relay { Url: var url } => url.Length <= MaxRelayUrlLength ? Rank.Relay : Rank.Unpublishable,
        TransportAddress.Ip { Address: var ip } when IPAddress.IsLoopback(ip) => Rank.Loopback,
        TransportAddress.Ip { Address: { IsIPv6LinkLocal: true } or { IsIPv6Multicast: true } } => Rank.Unpublishable,
        TransportAddress.Ip { Address: var ip } => ip.GetAddressBytes() switch
        {
            [0 or 255 or (>= 224 and < 240), _, _, _] or [169, 254, _, _] => Rank.Unpublishable, // unspecified, broadcast, multicast, link-local
            [10, _, _, _] or [172, >= 16 and < 32, _, _] or [192, 168, _, _] or [100, >= 64 and < 128, _, _] => Rank.PrivateIPv4,
            [_, _, _, _] => Rank.PublicIPv4,
            _ => ip.IsIPv6UniqueLocal ? Rank.PrivateIPv6 : Rank.PublicIPv6,
        },
        _ => Rank.Unpublishable,
    };
}
