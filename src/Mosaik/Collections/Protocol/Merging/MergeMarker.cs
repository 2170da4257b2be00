using System.Buffers.Binary;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// A log entry that coordinates the merge after a network partition (docs/protocol/collections.md#markers). When a partition heals, one
/// side's log entries are rolled back, and one member (the proposer) writes their changes again. The proposer appends a Claim marker, then
/// the changes with their Versions markers, and finally a Done marker. <c>Entries</c> is the set of rolled-back log entries.
/// </summary>
/// <remarks>
/// Members that cannot merge must ignore markers. A marker is therefore disguised as an expired snapshot request, the only no-op command
/// that all collections have. The request's time is <c>Kind</c> seconds after 1970. A payload follows, with <c>Entries</c> or <c>Versions</c>.
/// </remarks>
internal sealed record MergeMarker(MergeMarkerKind Kind, PeerId Sender, VersionVector Entries)
{
    private const ulong EntriesPayloadType = 0x17;
    private const byte MergeTag = 0x18;
    private const ulong VersionsPayloadType = 0x19;

    /// <summary>For a Versions marker: the writes that the sender has seen for each key. Empty for the other kinds.</summary>
    public IReadOnlyList<KeyVersion> Versions { get; init; } = [];

    /// <summary>Decodes a snapshot request command as a marker. Returns null if the command is a real snapshot request.</summary>
    public static MergeMarker? FromSnapshotRequest(SnapshotRequest request, ReadOnlySpan<byte> command)
    {
        var seconds = request.RequestedAt.ToUnixTimeSeconds();
        if (seconds is < 0 or > (long)MergeMarkerKind.Versions)
            return null;
        var fields = new CommandReader(command, validateOnly: true);
        _ = fields.ReadVarint(); // skip the command tag and the request, to find where the payload starts
        _ = fields.ReadSnapshotRequest();

        // Treat a missing or malformed payload as empty. The payload is stored in the command's trailing bytes, which are not validated,
        // and which a Rust leader strips.
        var reader = new PostcardReader(command[fields.Position..]);
        var type = reader.ReadUInt64();
        var entries = type == EntriesPayloadType ? VersionVector.Read(ref reader) : null;
        return new MergeMarker((MergeMarkerKind)seconds, request.Requester, entries ?? new VersionVector())
        {
            Versions = type == VersionsPayloadType ? reader.ReadList(Merge.MaxBatchCount, ReadVersion, sizeof(ulong)) : [],
        };
    }

    /// <summary>Tags a command that writes merged changes, to distinguish it from an application command.</summary>
    public static byte[] AppendMergeTag(byte[] command) => [.. command, MergeTag];

    /// <summary>Whether a command has the tag. If the command is incomplete without its last byte, that byte is data and not the tag.</summary>
    public static bool HasMergeTag(CollectionCore core, ReadOnlySpan<byte> command) =>
        command is [.. var untagged, MergeTag] && core.IsWellFormed(untagged);

    public byte[] Encode(CollectionCore core)
    {
        var request = core.Encode(new SnapshotRequest(Sender, DateTimeOffset.FromUnixTimeSeconds((long)Kind)));
        var maxVersionsBytes = EntryId.MaxEncodedLength * (1 + Versions.Sum(static v => 1 + v.Writes.Length));
        var writer = new PostcardWriter(new byte[VersionVector.MaxEncodedLength + maxVersionsBytes]);
        if (!Entries.IsEmpty)
        {
            writer.WriteUInt64(EntriesPayloadType);
            Entries.Write(ref writer);
        }
        else if (Versions.Count > 0)
        {
            writer.WriteUInt64(VersionsPayloadType);
            writer.WriteCount(Versions.Count);
            foreach (var (keyHash, writes) in Versions)
            {
                BinaryPrimitives.WriteUInt64LittleEndian(writer.Take(sizeof(ulong)), keyHash);
                EntryId.WriteList(ref writer, writes);
            }
        }

        return [.. request, .. writer.Written];
    }

    private static KeyVersion ReadVersion(ref PostcardReader reader)
    {
        var keyHash = reader.TryReadRaw(sizeof(ulong), out var raw) ? BinaryPrimitives.ReadUInt64LittleEndian(raw) : 0;
        var writes = EntryId.ReadList(ref reader, KeyVersions.MaxTerms);
        reader.Require(writes.Length > 0);
        return new KeyVersion(keyHash, writes);
    }
}

/// <summary>The hash of a key, and the writes to it that the sender has seen. The last write produced the sender's value.</summary>
internal sealed record KeyVersion(ulong KeyHash, EntryId[] Writes);

/// <summary>The meaning of a marker. The numeric values are part of the wire format.</summary>
internal enum MergeMarkerKind
{
    /// <summary>The sender becomes the proposer, unless another member already is.</summary>
    Claim = 0,

    /// <summary>The sender replaces the proposer.</summary>
    Takeover = 1,

    /// <summary>All changes of the sender are committed.</summary>
    Done = 2,

    /// <summary>Announces the versions of the keys that the following commands write, and of changed keys that need no command.</summary>
    Versions = 3,
}
