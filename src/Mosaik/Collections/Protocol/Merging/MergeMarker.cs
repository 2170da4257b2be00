using System.Buffers.Binary;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// A log entry by which a member claims or completes the merge of some entries, or announces versions (docs/protocol/collections.md#markers).
/// It is encoded as an expired snapshot request, the only no-op that all collections have, so members that do not merge ignore it.
/// </summary>
internal sealed record MergeMarker(MergeMarkerKind Kind, PeerId Member, VersionVector Entries)
{
    private const ulong EntriesType = 0x17;
    private const byte TagByte = 0x18;
    private const ulong VersionsType = 0x19;

    public IReadOnlyList<KeyVersion> Versions { get; init; } = [];

    /// <summary>Decodes the command of a snapshot request as a marker; null if it is a real request.</summary>
    public static MergeMarker? Of(SnapshotRequest request, ReadOnlySpan<byte> command)
    {
        var seconds = request.RequestedAt.ToUnixTimeSeconds();
        if (seconds is < 0 or > (long)MergeMarkerKind.Versions)
            return null;
        var fields = new CommandReader(command, validateOnly: true);
        _ = fields.Number();
        _ = fields.Request();

        // A missing or malformed payload counts as empty: any bytes may follow a command, and a Rust leader strips them.
        var reader = new PostcardReader(command[fields.Position..]);
        var type = reader.ReadUInt64();
        var entries = type == EntriesType ? VersionVector.Read(ref reader) : null;
        return new MergeMarker((MergeMarkerKind)seconds, request.Requester, entries ?? new VersionVector())
        {
            Versions = type == VersionsType ? reader.ReadList(Merge.MaxBatchCount, ReadVersion, sizeof(ulong)) : [],
        };
    }

    /// <summary>Appends the byte that distinguishes a command of a merge from the application's commands.</summary>
    public static byte[] Tag(byte[] command) => [.. command, TagByte];

    public static bool IsTagged(CollectionCore core, ReadOnlySpan<byte> command) =>
        command is [.. var untagged, TagByte] && core.IsWellFormed(untagged);

    public byte[] Encode(CollectionCore core)
    {
        var request = core.Encode(new SnapshotRequest(Member, DateTimeOffset.FromUnixTimeSeconds((long)Kind)));
        var writer = new PostcardWriter(new byte[VersionVector.MaxLength + (EntryId.MaxLength * (1 + Versions.Sum(static v => 1 + v.Writes.Length)))]);
        if (!Entries.IsEmpty)
        {
            writer.WriteUInt64(EntriesType);
            Entries.Write(ref writer);
        }
        else if (Versions.Count > 0)
        {
            Span<byte> bytes = stackalloc byte[sizeof(ulong)];
            writer.WriteUInt64(VersionsType);
            writer.WriteCount(Versions.Count);
            foreach (var (key, writes) in Versions)
            {
                BinaryPrimitives.WriteUInt64LittleEndian(bytes, key);
                writer.WriteRaw(bytes);
                EntryId.WriteList(ref writer, writes);
            }
        }

        return [.. request, .. writer.Written];
    }

    private static KeyVersion ReadVersion(ref PostcardReader reader)
    {
        var key = reader.TryReadRaw(sizeof(ulong), out var raw) ? BinaryPrimitives.ReadUInt64LittleEndian(raw) : 0;
        var writes = EntryId.ReadList(ref reader, KeyVersions.MaxTerms);
        reader.Require(writes.Length > 0);
        return new KeyVersion(key, writes);
    }
}

/// <summary>The hash of a key, and the writes to it that the sender has seen. The last write produced the sender's value.</summary>
internal sealed record KeyVersion(ulong Key, EntryId[] Writes);

/// <summary>The meaning of a marker. The numeric values are part of the wire format.</summary>
internal enum MergeMarkerKind
{
    /// <summary>The sender becomes the proposer, unless there already is one.</summary>
    Claim = 0,

    /// <summary>The sender replaces the proposer.</summary>
    Takeover = 1,

    /// <summary>All changes of the sender are committed.</summary>
    Done = 2,

    /// <summary>Announces the versions of the commands that follow, and of keys that need no command.</summary>
    Versions = 3,
}
