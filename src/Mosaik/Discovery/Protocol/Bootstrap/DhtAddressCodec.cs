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
    private const int LoopbackRank = 5;

    /// <summary>
    /// Picks at most one address of each kind, such as public IPv4 or relay, with the most widely reachable first. A loopback address is
    /// picked only if there is no other address.
    /// </summary>
    public static ImmutableArray<TransportAddress> SelectForPublishing(EndpointAddress localAddress)
    {
        TransportAddress[] bestPerRank =
        [
            .. localAddress.Addresses.Where(static a => GetRank(a) < int.MaxValue).GroupBy(GetRank).OrderBy(static g => g.Key).Select(static g => g.First()),
        ];
        return [.. bestPerRank.Where(a => bestPerRank.Length == 1 || GetRank(a) != LoopbackRank).Take(MaxPublishedAddresses)];
    }

    /// <summary>Returns all publishable addresses, the most widely reachable first.</summary>
    public static IEnumerable<TransportAddress> SortByReachability(EndpointAddress localAddress) =>
        localAddress.Addresses.Where(static a => GetRank(a) < int.MaxValue).OrderBy(GetRank);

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
        return $"{(bytes.Length == 6 ? 4 : 6)}={Base64Url.EncodeToString(bytes)}";
    }

    /// <summary>Parses the addresses in a list of strings, skipping all other strings.</summary>
    public static IEnumerable<TransportAddress> Read(IEnumerable<string> txtStrings) => txtStrings.Select(Read).OfType<TransportAddress>().Take(MaxParsedAddresses);

    private static TransportAddress? Read(string text)
    {
        if (text.StartsWith("r=", StringComparison.Ordinal) && RelayUrl.IsCanonical(text.AsSpan(2)))
            return new TransportAddress.Relay(text[2..]);
        var length = text.StartsWith("4=", StringComparison.Ordinal) ? 6 : text.StartsWith("6=", StringComparison.Ordinal) ? 18 : 0;
        Span<byte> bytes = stackalloc byte[18];
        if (length == 0 || !Base64Url.IsValid(text.AsSpan(2), out var decodedLength) || decodedLength != length
            || !Base64Url.TryDecodeFromChars(text.AsSpan(2), bytes, out _))
            return null;
        var port = (bytes[length - 2] << 8) | bytes[length - 1];
        return port == 0 ? null : new TransportAddress.Ip(new IPEndPoint(new IPAddress(bytes[..(length - 2)]), port));
    }

    /// <summary>
    /// Ranks an address from 0 (best) to 5: public IPv4, relay, public IPv6, private IPv4, private IPv6, loopback. Returns
    /// <see cref="int.MaxValue"/> if the address must not be published.
    /// </summary>
    private static int GetRank(TransportAddress address) => address switch
    {
        TransportAddress.Relay { Url: var url } => url.Length <= MaxRelayUrlLength ? 1 : int.MaxValue,
        TransportAddress.Ip { Address: var ip } when IPAddress.IsLoopback(ip) => LoopbackRank,
        TransportAddress.Ip { Address: { IsIPv6LinkLocal: true } or { IsIPv6Multicast: true } } => int.MaxValue,
        TransportAddress.Ip { Address: var ip } => ip.GetAddressBytes() switch
        {
            [0 or 255 or (>= 224 and < 240), _, _, _] or [169, 254, _, _] => int.MaxValue,
            [10, _, _, _] or [172, >= 16 and < 32, _, _] or [192, 168, _, _] or [100, >= 64 and < 128, _, _] => 3,
            [_, _, _, _] => 0,
            _ => ip.IsIPv6UniqueLocal ? 4 : 2,
        },
        _ => int.MaxValue,
    };
}
