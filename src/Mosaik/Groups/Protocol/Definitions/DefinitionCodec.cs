using System.Buffers.Binary;
using System.Text;
using Mosaik.Discovery;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Encodes and decodes the definitions (safety mode, types and state) of a node's groups, so that peers can detect groups with the same name
/// but other settings (docs/protocol/definitions.md#announcements). This announcement is gossiped as an attachment to the node's membership
/// record (<see cref="PeerEntry"/>).
/// <para>All groups with the same name form a <i>family</i>. The announcement is a list of length-prefixed records, each of which starts with
/// a 6-byte family key:</para>
/// <code>
/// cluster record (optional, first): reserved family key (0 = confirmed, 1 = only configured) | cluster ids | optional: has ClusterId
/// group record: family key | flags | group id or its prefix | voter count | maximum member count | optional conversion source end | description | optional conversion origin
/// </code>
/// <para>A <i>conversion source</i> is a log from before the group required a quorum. It can become the group's initial state.</para>
/// </summary>
internal static class DefinitionCodec
{
    /// <summary>The maximum number of announced groups. Peers receive no definition for any further groups.</summary>
    public const int MaxRecords = 512;

    /// <summary>The maximum total size of all descriptions. It keeps the peer entry small enough for gossip.</summary>
    public const int MaxDescriptionBytes = 640;

    private const int FamilyBytes = 6;
    private const int IdPrefixBytes = 4;
    private const int ClusterIdBytes = 16;
    private const byte ConfirmedClusterFamilyKey = 0, UnconfirmedClusterFamilyKey = 1;
    private const int AnnouncedFlagsMask = 63 // the flags from Bootstrapped to Suspended
        | (int)(GroupStateFlags.Closed | GroupStateFlags.Lagging | GroupStateFlags.AwaitsRestore | GroupStateFlags.Unmerged);
    private const int HasConversionSourceFlag = 64;
    private const int IsStrictFlag = 128; // Safety.Strict: the configuration lists the voters by id
    private const uint MaxVoters = 1 << 20;

    /// <summary>
    /// Returns the announced prefix of a <see cref="GroupDefinition.Family"/>, which is the id that all groups with the same name share.
    /// </summary>
    public static ulong GetFamilyKey(UniqueId family) => GetFamilyKey(family.AsSpan());

    /// <summary>
    /// Encodes the cluster ids and as many groups as the limits allow. <paramref name="isConfirmed"/> is false if the node has not found
    /// its configured cluster yet, and <paramref name="isConfigured"/> is false if the node has no <c>ClusterId</c>.
    /// </summary>
    public static byte[] Encode(
        IEnumerable<(UniqueId Family, DiscoveredGroup Group)> records, IReadOnlyList<Guid>? clusterIds = null, bool isConfirmed = true, bool isConfigured = false)
    {
        clusterIds ??= [];
        var reservedFamilyKey = isConfirmed ? ConfirmedClusterFamilyKey : UnconfirmedClusterFamilyKey;
        var writer = new PostcardWriter(default);
        var record = new PostcardWriter(default);
        try
        {
            if (clusterIds.Count > 0)
            {
                var idBytes = clusterIds.SelectMany(static id => id.ToByteArray(bigEndian: true));
                writer.WriteBytes([reservedFamilyKey, .. new byte[FamilyBytes - 1], .. idBytes, Convert.ToByte(isConfigured)]);
            }

            var textBytes = 0;
            var maxGroups = clusterIds.Count > 0 ? MaxRecords - 1 : MaxRecords;
            foreach (var (family, group) in records.Take(maxGroups))
            {
                var length = Encoding.UTF8.GetByteCount(group.Description);
                var hasDescription = textBytes + length <= MaxDescriptionBytes;
                textBytes += hasDescription ? length : 0;
                record.Reset();
                Write(ref record, family, group, hasDescription);
                writer.WriteBytes(record.Written);
            }

            return writer.Written.ToArray();
        }
        finally
        {
            record.Dispose();
            writer.Dispose();
        }
    }

    /// <summary>
    /// Decodes a peer's records. Skips malformed records, and records for active groups that are not listed in the peer entry.
    /// </summary>
    public static List<(ulong Family, DiscoveredGroup Group)> Decode(ReadOnlySpan<byte> bytes, PeerEntry entry)
    {
        List<(ulong, DiscoveredGroup)> records = [];
        Dictionary<uint, GroupId> listedGroups = [];
        foreach (var id in entry.Groups)
            listedGroups[BinaryPrimitives.ReadUInt32LittleEndian(id.AsSpan())] = id;
        var reader = new PostcardReader(bytes);
        for (var i = 0; i < MaxRecords && !reader.IsAtEnd && reader.TryReadBytes(out var record); i++)
        {
            var isGroupRecord = record.Length > FamilyBytes && GetFamilyKey(record) > UnconfirmedClusterFamilyKey;
            if (isGroupRecord && Read(record[FamilyBytes..], listedGroups) is { } group)
                records.Add((GetFamilyKey(record), group with { Peer = entry.Id }));
        }

        return records;
    }

    /// <summary>Decodes the cluster record. Returns an empty list if there is none.</summary>
    /// <remarks>
    /// If <paramref name="includesUnconfirmed"/> is true, also returns the configured id of a peer that has not found its cluster yet.
    /// </remarks>
    public static AnnouncedIds DecodeClusterIds(ReadOnlySpan<byte> bytes, bool includesUnconfirmed = false)
    {
        AnnouncedIds ids = [];
        var reader = new PostcardReader(bytes);
        var maxFamilyKey = includesUnconfirmed ? UnconfirmedClusterFamilyKey : ConfirmedClusterFamilyKey;
        if (!reader.TryReadBytes(out var record) || record.Length < FamilyBytes || GetFamilyKey(record) > maxFamilyKey)
            return ids;
        var (idCount, extraBytes) = Math.DivRem(record.Length - FamilyBytes, ClusterIdBytes);
        if (extraBytes == 0)
            return ids; // malformed, because a flag follows the ids
        for (var i = 0; i < Math.Min(idCount, ClusterCore.MaxIds); i++)
            ids.Add(new Guid(record.Slice(FamilyBytes + (i * ClusterIdBytes), ClusterIdBytes), bigEndian: true));
        ids.IsConfigured = record[^extraBytes] == 1;
        return ids;
    }

    /// <summary>
    /// Adds the family keys of the records that differ between two announcements. Returns false if the cluster ids differ, because that
    /// change is not limited to some families.
    /// </summary>
    public static bool TryCollectChangedFamilies(ReadOnlySpan<byte> previous, ReadOnlySpan<byte> current, HashSet<ulong> families)
    {
        var changes = SplitRecords(previous);
        changes.SymmetricExceptWith(SplitRecords(current));
        families.UnionWith(changes.Select(static record => GetFamilyKey(Convert.FromBase64String(record))));
        return !families.Contains(ConfirmedClusterFamilyKey) && !families.Contains(UnconfirmedClusterFamilyKey);
    }

    // The records are Base64 strings, so that the set compares them by content.
    private static HashSet<string> SplitRecords(ReadOnlySpan<byte> bytes)
    {
        HashSet<string> records = new(StringComparer.Ordinal);
        var reader = new PostcardReader(bytes);
        for (var i = 0; i < MaxRecords && !reader.IsAtEnd && reader.TryReadBytes(out var record); i++)
        {
            if (record.Length >= FamilyBytes)
                records.Add(Convert.ToBase64String(record));
        }

        return records;
    }

    private static ulong GetFamilyKey(ReadOnlySpan<byte> family) =>
        BinaryPrimitives.ReadUInt32LittleEndian(family) | ((ulong)BinaryPrimitives.ReadUInt16LittleEndian(family[sizeof(uint)..]) << 32);

    private static void Write(ref PostcardWriter writer, UniqueId family, DiscoveredGroup group, bool hasDescription)
    {
        var sourceFlag = group.ConversionSourceEnd is null ? 0 : HasConversionSourceFlag;
        var strictFlag = group.Safety is null or Safety.StrictProfile ? IsStrictFlag : 0; // Strict is decoded as null: its voters are not sent
        writer.WriteRaw(family.AsSpan()[..FamilyBytes]);
        writer.WriteUInt32((uint)(((int)group.Flags & AnnouncedFlagsMask) | sourceFlag | strictFlag));
        // The peer entry lists the ids of active groups, so a prefix identifies them. A suspended (inactive) group needs its full id.
        writer.WriteRaw(group.Id.AsSpan()[..(group.HasFlags(GroupStateFlags.Suspended) ? UniqueId.Length : IdPrefixBytes)]);
        writer.WriteCount(group.Safety?.VoterCount ?? 0);
        writer.WriteCount((group.Safety as Safety.MajorityProfile)?.Members ?? 0);
        if (group.ConversionSourceEnd is { } sourceEnd)
            sourceEnd.Write(ref writer);

        writer.WriteString(hasDescription ? group.Description : "");
        if (group.ConversionOrigin != 0)
            writer.WriteUInt64(group.ConversionOrigin);
    }

    // Bytes after the last field are ignored, so that later releases can add fields.
    private static DiscoveredGroup? Read(ReadOnlySpan<byte> bytes, Dictionary<uint, GroupId> listedGroups)
    {
        var reader = new PostcardReader(bytes);
        var flags = reader.ReadUInt32();
        var stateFlags = (GroupStateFlags)(flags & AnnouncedFlagsMask);
        var isListed = !stateFlags.HasFlag(GroupStateFlags.Suspended);
        if (!reader.TryReadRaw(isListed ? IdPrefixBytes : UniqueId.Length, out var raw))
            return null;
        GroupId id;
        if (!isListed)
            id = GroupId.FromRaw(raw);
        else if (!listedGroups.TryGetValue(BinaryPrimitives.ReadUInt32LittleEndian(raw), out id))
            return null;
        var (voters, members) = (reader.ReadUInt32(MaxVoters), reader.ReadUInt32(MaxVoters));
        LogCursor? sourceEnd = (flags & HasConversionSourceFlag) != 0 ? new(new Term(reader.ReadUInt64()), new LogIndex(reader.ReadUInt64())) : null;
        var description = reader.ReadString(MaxDescriptionBytes);
        if (!reader.IsValid() || description.Any(char.IsControl))
            return null;
        var safety = (flags & IsStrictFlag) != 0 ? null : Safety.FromCounts((int)voters, (int)members);
        var origin = sourceEnd is not null && reader.TryReadUInt64(out var number) ? number : 0;
        return new DiscoveredGroup(id, safety, stateFlags) { ConversionSourceEnd = sourceEnd, ConversionOrigin = origin, Description = description };
    }
}
