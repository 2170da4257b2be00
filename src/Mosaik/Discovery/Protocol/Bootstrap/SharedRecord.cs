using Mosaik.Mdns.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol.Bootstrap;

/// <summary>
/// The record in BitTorrent's Mainline DHT in which the nodes of a network find bootstrap peers
/// (docs/protocol/discovery.md#in-the-mainline-dht). The record is a whole DNS message with up to 12 entries. Each entry is a DNS TXT
/// record with one node's addresses and its number of peers. The entry's name is <c>PEER-ID.ZONE</c>, where ZONE is the public signing key.
/// </summary>
/// <remarks>
/// Anyone who knows the name and key of the network can sign the record. A writer replaces its own entry and copies the others with a reduced TTL. If the
/// record is full, the node with the fewest peers is evicted.
/// </remarks>
internal sealed class SharedRecord
{
    public const int MaxEntries = 12;

    /// <summary>The maximum record size, in bytes, that every DHT node accepts.</summary>
    public const int MaxLength = 996;

    private const int MaxParsedEntries = 32; // bounds the work for an untrusted record
    private const int MaxLocalTxtLength = 200; // this node omits addresses to stay within this length
    private const int MaxCopiedTxtLength = 255; // longer entries of other nodes are discarded
    private const uint MaxTimeToLive = 3600;
    private const uint MaxAgingSeconds = 600; // the maximum TTL reduction per write, which limits the effect of clock skew
    private const int ARecordLength = 16;
    private const int SingleAddressEntryLength = 77; // the size in bytes of an entry with one IPv4 address
    private const ushort ResponseFlag = 0x8000;

    private readonly string _zone;

    public SharedRecord(NetworkId network)
    {
        Key = SecretKey.FromId(network.Derive("mosaik.dht.shared.v1"));
        _zone = ZBase32.Encode(Key.PeerId.AsSpan());
    }

    /// <summary>The signing key, derived from the record's id.</summary>
    public SecretKey Key { get; }

    /// <summary>Whether the record has no space for another entry, even an entry with only one address.</summary>
    public bool IsFull(IReadOnlyList<RecordEntry> entries) =>
        entries.Count >= MaxEntries || Write(entries, maxARecords: 0).Length + SingleAddressEntryLength > MaxLength;

    /// <summary>Parses a record. Returns null if it is malformed.</summary>
    public IReadOnlyList<RecordEntry>? Read(ReadOnlySpan<byte> message)
    {
        var reader = new DnsReader(message);
        // The DNS header: id and flags (ignored), question count, answer count, and two more counts (ignored).
        if (!reader.TryReadUInt32(out _) || !reader.TryReadUInt16(out var questionCount) || questionCount != 0)
            return null;
        if (!reader.TryReadUInt16(out var answerCount) || !reader.TryReadUInt32(out _))
            return null;
        var entries = new List<RecordEntry>();
        for (var i = 0; i < answerCount; i++)
        {
            if (!reader.TryReadRecord(out var record))
                return null;
            if (record.Type != DnsType.Txt || record.Class != DnsType.Internet || entries.Count >= MaxParsedEntries)
                continue;
            if (ParsePeerId(record.Name) is { } peer && !entries.Exists(e => e.Peer == peer))
                entries.Add(new RecordEntry(peer, record.TimeToLive, message.Slice(record.DataStart, record.DataLength).ToArray()));
        }

        return entries;
    }

    /// <summary>Encodes a record. If space allows, each node's first IPv4 address is repeated as an A record for other software.</summary>
    public byte[] Write(IReadOnlyList<RecordEntry> entries)
    {
        var maxARecords = (MaxLength - Write(entries, maxARecords: 0).Length) / ARecordLength;
        return Write(entries, Math.Max(0, maxARecords));
    }

    /// <summary>Returns the other nodes' unexpired entries, with their TTLs reduced by the time since the last write.</summary>
    public static List<RecordEntry> ReduceTimeToLive(IEnumerable<RecordEntry> entries, PeerId localId, long nowMicroseconds, long writtenAtMicroseconds)
    {
        // The write time is untrusted, so subtract in floating point, which cannot overflow.
        var elapsedSeconds = (uint)Math.Clamp((nowMicroseconds / 1e6) - (writtenAtMicroseconds / 1e6), 0, MaxAgingSeconds);
        return
        [
            .. from entry in entries
               let remainingSeconds = Math.Min(entry.TimeToLive, MaxTimeToLive)
               where entry.Peer != localId && entry.Data.Length <= MaxCopiedTxtLength && remainingSeconds > elapsedSeconds
               select entry with { TimeToLive = remainingSeconds - elapsedSeconds },
        ];
    }

    /// <summary>Adds the local entry with as many addresses as fit.</summary>
    /// <param name="otherEntries">The other nodes' entries. Evicted entries are removed from this list.</param>
    /// <param name="createEntry">Creates the local entry with the given number of addresses.</param>
    /// <param name="addresses">The number of local addresses; at least one.</param>
    /// <param name="random">Breaks ties between eviction candidates.</param>
    /// <param name="evictedEntries">The evicted entries.</param>
    /// <returns>All entries, sorted by peer id.</returns>
    public IReadOnlyList<RecordEntry> Add(
        List<RecordEntry> otherEntries, Func<int, RecordEntry> createEntry, int addresses, RandomSource random, out List<RecordEntry> evictedEntries)
    {
        evictedEntries = [];
        for (var count = addresses; count > 0; count--)
        {
            if (createEntry(count) is { Data.Length: <= MaxLocalTxtLength } localEntry && Fits(otherEntries, localEntry))
                return Merge(otherEntries, localEntry);
        }

        var minimalEntry = createEntry(1);
        while (otherEntries.Count > 0 && !Fits(otherEntries, minimalEntry))
        {
            var minPeerCount = otherEntries.Min(static e => e.PeerCount);
            RecordEntry[] candidates = [.. otherEntries.Where(e => e.PeerCount == minPeerCount)];
            var victim = candidates[random.NextBelow(candidates.Length)];
            otherEntries.Remove(victim);
            evictedEntries.Add(victim);
        }

        return Merge(otherEntries, minimalEntry);
    }

    private static RecordEntry[] Merge(List<RecordEntry> otherEntries, RecordEntry localEntry) =>
        [.. otherEntries.Append(localEntry).OrderBy(static e => e.Peer)];

    private static byte[]? FindIpv4Address(RecordEntry entry) => entry.Addresses.OfType<TransportAddress.Ip>()
        .Select(static ip => ip.Address.GetAddressBytes()).FirstOrDefault(static bytes => bytes.Length == 4);

    private bool Fits(List<RecordEntry> otherEntries, RecordEntry localEntry) =>
        otherEntries.Count < MaxEntries && Write(Merge(otherEntries, localEntry), maxARecords: 0).Length <= MaxLength;

    private byte[] Write(IReadOnlyList<RecordEntry> entries, int maxARecords)
    {
        var addresses = entries.Select(static entry => (Entry: entry, Ipv4: FindIpv4Address(entry)))
            .Where(static pair => pair.Ipv4 is not null).Take(maxARecords).ToList();
        var writer = new DnsWriter();
        writer.WriteHeader(ResponseFlag, questionCount: 0, answerCount: entries.Count + addresses.Count, additionalCount: 0);
        foreach (var entry in entries)
            writer.WriteRecord(FormatRecordName(entry), DnsType.Txt, entry.TimeToLive, data => data.WriteBytes(entry.Data.Span));
        foreach (var (entry, firstAddress) in addresses)
            writer.WriteRecord(FormatRecordName(entry), DnsType.A, entry.TimeToLive, data => data.WriteBytes(firstAddress));
        return writer.ToArray();
    }

    private string FormatRecordName(RecordEntry entry) => $"{Base58.Encode(entry.Peer.AsSpan())}.{_zone}";

    private PeerId? ParsePeerId(string name)
    {
        var dot = name.IndexOf('.', StringComparison.Ordinal);
        if (dot <= 0 || !name.AsSpan(dot + 1).SequenceEqual(_zone))
            return null;
        return Base58.Decode(name[..dot]) is { } bytes && PeerId.TryFromRaw(bytes, out var peer) ? peer : null;
    }
}
