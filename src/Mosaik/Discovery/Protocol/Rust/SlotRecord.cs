using System.Globalization;
using System.Net;
using Mosaik.Discovery.Protocol.Bootstrap;
using Mosaik.Mdns.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Rust;

/// <summary>
/// A slot: one of the 16 Mainline DHT records in which Rust <c>mosaik</c> nodes find bootstrap peers (docs/protocol/discovery.md#slots). A
/// slot contains a DNS message with one node's id and addresses.
/// </summary>
internal sealed class SlotRecord
{
    public const int SlotCount = 16;

    private const int MaxLength = 996; // a DHT value has at most 1000 bytes (BEP 44), including its length prefix "996:"
    private const int MaxAddresses = 16;
    private const uint TimeToLiveSeconds = 600;
    private const ushort ResponseFlag = 0x8000;
    private const string IdLabel = "_id", AddressLabel = "_ip", RelayLabel = "_r";

    private readonly string _dnsZone;

    private SlotRecord(UniqueId id)
    {
        Key = SecretKey.FromId(id);
        _dnsZone = ZBase32.Encode(Key.PeerId.AsSpan());
    }

    /// <summary>The slot's signing key.</summary>
    public SecretKey Key { get; }

    /// <summary>
    /// Creates a network's slots. The first slot's private key is the network id, and each further key is derived from the previous key.
    /// </summary>
    public static SlotRecord[] CreateAll(NetworkId network)
    {
        var slots = new SlotRecord[SlotCount];
        var id = (UniqueId)network;
        for (var i = 0; i < SlotCount; i++, id = id.Derive(id))
            slots[i] = new SlotRecord(id);
        return slots;
    }

    /// <summary>
    /// Encodes a node with as many addresses as fit, the most widely reachable first. Addresses that contain '=', the key-value separator
    /// of TXT strings, are omitted.
    /// </summary>
    public byte[] Write(EndpointAddress node)
    {
        var addresses = DhtAddressCodec.SortByReachability(node)
            .Where(static address => !address.ToString().Contains('=', StringComparison.Ordinal)).Take(MaxAddresses).ToArray();
        for (var count = addresses.Length; ; count--)
        {
            var message = Write(node.Id, addresses.Take(count));
            if (message.Length <= MaxLength)
                return message;
        }
    }

    /// <summary>Returns the node in a slot, or null if the slot is empty or malformed.</summary>
    public EndpointAddress? Read(ReadOnlySpan<byte> message)
    {
        var reader = new DnsReader(message);
        // The DNS header: id and flags (ignored), question count, answer count, and two more counts (ignored).
        if (!reader.TryReadUInt32(out _) || !reader.TryReadUInt16(out var questionCount) || questionCount != 0)
            return null;
        if (!reader.TryReadUInt16(out var answerCount) || !reader.TryReadUInt32(out _))
            return null;
        PeerId? node = null;
        var addresses = new List<TransportAddress>();
        for (var i = 0; i < answerCount; i++)
        {
            if (!reader.TryReadRecord(out var record))
                return null;
            if (record.Type != DnsType.Txt || record.Class != DnsType.Internet)
                continue;
            if (!DnsTxtStrings.TryRead(message.Slice(record.DataStart, record.DataLength), out var txtStrings) || txtStrings.Length == 0)
                continue;
            if (record.Name == $"{IdLabel}.{_dnsZone}" && Base58.Decode(txtStrings[0]) is { } bytes && PeerId.TryFromRaw(bytes, out var id))
                node ??= id;
            else if (record.Name == $"{RelayLabel}.{_dnsZone}" && RelayUrl.IsCanonical(txtStrings[0]))
                addresses.Add(new TransportAddress.Relay(txtStrings[0]));
            else if (record.Name == $"{AddressLabel}.{_dnsZone}" && ParseEndPoint(txtStrings[0]) is { } endPoint)
                addresses.Add(new TransportAddress.Ip(endPoint));
        }

        return node is { } nodeId ? new EndpointAddress(nodeId, addresses) : null;
    }

    // Rejects an IPv6 scope id ('%'), which is meaningless on another host.
    private static IPEndPoint? ParseEndPoint(string text) =>
        IPEndPoint.TryParse(text, out var endPoint) && endPoint.Port != 0 && !text.Contains('%', StringComparison.Ordinal) ? endPoint : null;

    private byte[] Write(PeerId node, IEnumerable<TransportAddress> addresses)
    {
        List<(string Name, string Text)> txtStrings = [(IdLabel, Base58.Encode(node.AsSpan()))];
        foreach (var address in addresses.OrderByDescending(static a => a is TransportAddress.Relay)) // relays first
        {
            var label = address is TransportAddress.Relay ? RelayLabel : AddressLabel;
            txtStrings.Add((label, string.Create(CultureInfo.InvariantCulture, $"{address}")));
        }

        var writer = new DnsWriter();
        writer.WriteHeader(ResponseFlag, questionCount: 0, answerCount: txtStrings.Count, additionalCount: 0);
        foreach (var (name, text) in txtStrings)
            writer.WriteRecord($"{name}.{_dnsZone}", DnsType.Txt, TimeToLiveSeconds, data => data.WriteTxtStrings([text]));
        return writer.ToArray();
    }
}
