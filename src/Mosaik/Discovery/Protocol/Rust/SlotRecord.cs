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
    /// <summary>The number of slots per network.</summary>
    public const int Count = 16;

    private const int MaxLength = 996;
    private const int MaxAddresses = 16;
    private const uint TimeToLive = 600;
    private const ushort Response = 0x8000;
    private const string IdName = "_id", AddressName = "_ip", RelayName = "_r";

    private readonly string _zone;

    private SlotRecord(UniqueId id)
    {
        Key = SecretKey.FromId(id);
        _zone = ZBase32.Encode(Key.PeerId.AsSpan());
    }

    /// <summary>The slot's signing key.</summary>
    public SecretKey Key { get; }

    /// <summary>
    /// Creates a network's slots. The first slot's private key is the network id, and each further key is derived from the previous key.
    /// </summary>
    public static SlotRecord[] Of(NetworkId network)
    {
        var slots = new SlotRecord[Count];
        var id = (UniqueId)network;
        for (var i = 0; i < Count; i++, id = id.Derive(id))
            slots[i] = new SlotRecord(id);
        return slots;
    }

    /// <summary>Encodes a node with as many addresses as fit, the most widely reachable first.</summary>
    public byte[] Write(EndpointAddress node)
    {
        var addresses = AddressText.Sort(node).Where(static a => !a.ToString().Contains('=', StringComparison.Ordinal)).Take(MaxAddresses).ToArray();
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
        if (!reader.TryReadUInt32(out _) || !reader.TryReadUInt16(out var questions) || questions != 0
            || !reader.TryReadUInt16(out var answers) || !reader.TryReadUInt32(out _))
            return null;
        PeerId? node = null;
        var addresses = new List<TransportAddress>();
        for (var i = 0; i < answers; i++)
        {
            if (!reader.TryReadRecord(out var record))
                return null;
            if (record.Type != DnsType.Txt || record.Class != DnsType.Internet
                || !DnsTxtStrings.TryRead(message.Slice(record.DataStart, record.DataLength), out var texts) || texts.Length == 0)
                continue;
            if (record.Name == $"{IdName}.{_zone}" && Base58.Decode(texts[0]) is { } bytes && PeerId.TryFromRaw(bytes, out var id))
                node ??= id;
            else if (record.Name == $"{RelayName}.{_zone}" && RelayUrl.IsCanonical(texts[0]))
                addresses.Add(new TransportAddress.Relay(texts[0]));
            else if (record.Name == $"{AddressName}.{_zone}" && IPEndPoint.TryParse(texts[0], out var endPoint) && endPoint.Port != 0
                && !texts[0].Contains('%', StringComparison.Ordinal))
                addresses.Add(new TransportAddress.Ip(endPoint));
        }

        return node is { } found ? new EndpointAddress(found, addresses) : null;
    }

    private byte[] Write(PeerId node, IEnumerable<TransportAddress> addresses)
    {
        (string Name, string Text)[] texts =
        [
            (IdName, Base58.Encode(node.AsSpan())),
            .. addresses.Select(static a => (a is TransportAddress.Relay ? RelayName : AddressName, string.Create(CultureInfo.InvariantCulture, $"{a}")))
                .OrderBy(static t => t.Item1 == AddressName),
        ];
        var writer = new DnsWriter();
        writer.WriteHeader(Response, 0, texts.Length, 0);
        foreach (var (name, text) in texts)
            writer.WriteRecord($"{name}.{_zone}", DnsType.Txt, TimeToLive, data => data.WriteTxtStrings([text]));
        return writer.ToArray();
    }
}
