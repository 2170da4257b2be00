using System.Net;
using System.Text;

namespace Mosaik.Mdns.Protocol;

/// <summary>
/// Encodes and decodes mDNS messages in the format of the Rust crate <c>swarm-discovery</c>, which iroh uses. A query asks for the service.
/// A response lists a node's ports (SRV), attributes (TXT) and addresses (A, AAAA).
/// </summary>
/// <remarks>
/// The format deviates from DNS-SD. Responses have no PTR record. Records have a TTL of 0 but are still valid, whereas DNS-SD uses that TTL
/// to withdraw a record. Address records are accepted only in the additional section, with a name of the form <c>label.local</c>. The
/// record class is always 1 (IN), without flags.
/// </remarks>
internal static class MdnsMessage
{
    /// <summary>The maximum size of a sent message, in bytes. Peers accept up to 1472.</summary>
    public const int MaxSendLength = 1400;

    /// <summary>The maximum size of a received message, in bytes.</summary>
    public const int MaxReceiveLength = 1472;

    private const int MaxAddresses = 32;
    private const ushort ResponseFlags = 0x8400; // QR (response) and AA (authoritative answer)
    private const string LocalDomain = "local";

    /// <summary>Encodes a PTR query for the service.</summary>
    public static byte[] WriteQuery(string service)
    {
        var writer = new DnsWriter();
        writer.WriteHeader(flags: 0, questionCount: 1, answerCount: 0, additionalCount: 0);
        writer.WriteName(service);
        writer.WriteUInt16(DnsType.Ptr);
        writer.WriteUInt16(DnsType.Internet);
        return writer.ToArray();
    }

    /// <summary>Encodes a response. Returns null if the node has no address that other hosts can use.</summary>
    public static byte[]? WriteResponse(string service, MdnsAnnouncement announcement)
    {
        IPEndPoint[] endPoints =
        [
            .. announcement.EndPoints.Where(static e => ShouldAnnounce(e.Address)).Distinct()
                .OrderBy(static e => IsIpv6(e.Address))
                .ThenBy(static e => Convert.ToHexString(e.Address.GetAddressBytes()), StringComparer.Ordinal)
                .ThenBy(static e => e.Port)
                .Take(MaxAddresses),
        ];
        for (var count = endPoints.Length; count > 0; count--) // drop addresses until the message fits
        {
            var message = Write(service, announcement, endPoints[..count]);
            if (message.Length <= MaxSendLength)
                return message;
        }

        return null;
    }

    /// <summary>Reads a message.</summary>
    /// <param name="message">The datagram.</param>
    /// <param name="service">The service that is searched for.</param>
    /// <param name="normalizeInstance">See <see cref="MdnsOptions.NormalizeInstance"/>.</param>
    /// <param name="isQuery">Whether the message is a query for the service. Answer records in a query are ignored.</param>
    /// <returns>The announcements; empty if the message is malformed or concerns another service.</returns>
    public static IReadOnlyList<MdnsAnnouncement> Read(
        ReadOnlySpan<byte> message, string service, Func<string, string?> normalizeInstance, out bool isQuery)
    {
        isQuery = false;
        var reader = new DnsReader(message);
        if (!reader.TryReadUInt32(out _) // id and flags
            || !reader.TryReadUInt16(out var questionCount) || !reader.TryReadUInt16(out var answerCount)
            || !reader.TryReadUInt16(out var authorityCount) || !reader.TryReadUInt16(out var additionalCount))
            return [];
        for (var i = 0; i < questionCount; i++)
        {
            if (!reader.TryReadName(out var name) || !reader.TryReadUInt16(out var type) || !reader.TryReadUInt16(out var @class))
                return [];
            isQuery |= type == DnsType.Ptr && @class == DnsType.Internet && NameEquals(name, service);
        }

        if (isQuery)
            return [];
        var builders = new Dictionary<string, AnnouncementBuilder>(StringComparer.Ordinal);
        var addresses = new List<(string Owner, IPAddress Address)>();
        for (var i = 0; i < answerCount; i++)
        {
            if (!reader.TryReadRecord(out var record) || !TryAddAnswer(message, record, service, normalizeInstance, builders))
                return [];
        }

        for (var i = 0; i < authorityCount + additionalCount; i++)
        {
            if (!reader.TryReadRecord(out var record))
                return [];
            if (i >= authorityCount && ReadAddress(message, record) is { } address)
                addresses.Add((record.Name, address));
        }

        return [.. builders.Select(h => h.Value.Build(h.Key, addresses)).Where(static a => a.EndPoints.Length > 0)];
    }

    private static byte[] Write(string service, MdnsAnnouncement announcement, IPEndPoint[] endPoints)
    {
        var instance = $"{announcement.Instance}.{service}";
        int[] ports = [.. endPoints.Select(static e => e.Port).Distinct().Order()];
        string[] txtStrings =
        [
            .. announcement.TxtStrings.Where(static t => Encoding.UTF8.GetByteCount(t) <= DnsTxtStrings.MaxLength)
                .Order(StringComparer.Ordinal),
        ];
        var writer = new DnsWriter();
        var answerCount = ports.Length + (txtStrings.Length > 0 ? 1 : 0);
        writer.WriteHeader(ResponseFlags, questionCount: 0, answerCount, additionalCount: endPoints.Length);
        foreach (var port in ports)
        {
            writer.WriteRecord(instance, DnsType.Srv, ttlSeconds: 0, data =>
            {
                data.WriteBytes([0, 0, 0, 0]); // priority and weight
                data.WriteUInt16((ushort)port);
                data.WriteName(FormatHostName(port), uncompressed: true); // RFC 2782 forbids name compression here
            });
        }

        if (txtStrings.Length > 0)
            writer.WriteRecord(instance, DnsType.Txt, ttlSeconds: 0, data => data.WriteTxtStrings(txtStrings));
        foreach (var endPoint in endPoints)
        {
            var type = IsIpv6(endPoint.Address) ? DnsType.Aaaa : DnsType.A;
            writer.WriteRecord(FormatHostName(endPoint.Port), type, ttlSeconds: 0, data => data.WriteBytes(endPoint.Address.GetAddressBytes()));
        }

        return writer.ToArray();

        string FormatHostName(int port) => $"{announcement.Instance}-{port}.{LocalDomain}";
    }

    /// <summary>Whether other hosts on the network can reach the address.</summary>
    private static bool ShouldAnnounce(IPAddress address) =>
        !IPAddress.IsLoopback(address) && !address.IsIPv6LinkLocal
        && address.GetAddressBytes() is not [169, 254, _, _]; // IPv4 link-local

    private static bool IsIpv6(IPAddress address) => address.GetAddressBytes().Length == 16;

    private static bool NameEquals(string name, string other) => name.Equals(other, StringComparison.OrdinalIgnoreCase);

    /// <summary>Adds an SRV or TXT record to its instance's builder. Returns false if the record is malformed.</summary>
    private static bool TryAddAnswer(
        ReadOnlySpan<byte> message, DnsRecord record, string service, Func<string, string?> normalizeInstance, Dictionary<string, AnnouncementBuilder> builders)
    {
        if (record.Class != DnsType.Internet || record.Type is not (DnsType.Srv or DnsType.Txt))
            return true; // unrelated record
        var dot = record.Name.IndexOf('.', StringComparison.Ordinal);
        if (dot < 0 || !NameEquals(record.Name[(dot + 1)..], service) || normalizeInstance(record.Name[..dot]) is not { } instance)
            return true; // the name is not "instance.service"
        if (!builders.TryGetValue(instance, out var builder))
            builders[instance] = builder = new AnnouncementBuilder();
        var data = message[..(record.DataStart + record.DataLength)]; // a name may point backward, but must not extend past this record
        if (record.Type == DnsType.Txt)
        {
            if (!DnsTxtStrings.TryRead(data[record.DataStart..], out var txtStrings))
                return false;
            builder.TxtStrings.AddRange(txtStrings);
            return true;
        }

        // An SRV record holds the priority and weight (skipped), the port, and the host name.
        var reader = new DnsReader(data) { Position = record.DataStart };
        if (!reader.TryReadUInt32(out _) || !reader.TryReadUInt16(out var port) || !reader.TryReadName(out var target))
            return false;
        builder.Hosts.Add((target, port));
        return true;
    }

    private static IPAddress? ReadAddress(ReadOnlySpan<byte> message, DnsRecord record)
    {
        var dot = record.Name.IndexOf('.', StringComparison.Ordinal);
        var isAddress = record is { Type: DnsType.A, DataLength: 4 } or { Type: DnsType.Aaaa, DataLength: 16 };
        return isAddress && record.Class == DnsType.Internet && dot > 0 && NameEquals(record.Name[(dot + 1)..], LocalDomain)
            ? new IPAddress(message.Slice(record.DataStart, record.DataLength))
            : null;
    }

    /// <summary>Collects the records of one instance while a message is parsed.</summary>
    private sealed class AnnouncementBuilder
    {
        public List<(string Target, ushort Port)> Hosts { get; } = [];

        public List<string> TxtStrings { get; } = [];

        public MdnsAnnouncement Build(string instance, List<(string Owner, IPAddress Address)> addresses)
        {
            var endPoints =
                from host in Hosts
                where host.Port != 0
                from address in addresses
                where NameEquals(address.Owner, host.Target)
                select new IPEndPoint(address.Address, host.Port);
            return new MdnsAnnouncement(instance, [.. endPoints.Distinct().Take(MaxAddresses)], [.. TxtStrings]);
        }
    }
}
