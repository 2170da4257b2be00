using System.Buffers.Binary;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// An entry of the log by which members that merge take turns, and by which late ones know what is merged already
/// (docs/protocol/collections.md#markers).
/// </summary>
/// <remarks>
/// It is the one command that changes nothing in any kind: a request for a snapshot, too old to be answered. So members that know nothing
/// of merging pass over it.
/// </remarks>
/// <param name="Kind">What it says.</param>
/// <param name="Member">Who says so.</param>
/// <param name="Entries">Which entries of other histories it is about; none where terms do not name them.</param>
internal sealed record MergeMarker(MergeMarkerKind Kind, PeerId Member, VersionVector Entries)
{
    private const ulong EntriesType = 0x17;
    private const byte Signature = 0x18;
    private const ulong VersionsType = 0x19;
    private const int MaxWriteLength = 20;

    /// <summary>What the commands behind it bring, and keys that need none.</summary>
    public IReadOnlyList<KeyVersion> Versions { get; init; } = [];

    /// <summary>The marker that a request is; null for a true request.</summary>
    /// <param name="request">The request.</param>
    /// <param name="command">All of its command.</param>
    public static MergeMarker? Of(SnapshotRequest request, ReadOnlySpan<byte> command)
    {
        var seconds = request.RequestedAt.ToUnixTimeSeconds();
        if (seconds is < 0 or > (long)MergeMarkerKind.Versions)
            return null;
        var fields = new CommandReader(command, isCheck: true);
        _ = fields.Number();
        _ = fields.Request();

        // What follows a command is nobody's fault, and a Rust leader drops it.
        var reader = new PostcardReader(command[fields.Position..]);
        var type = reader.TryReadUInt64(out var number) ? number : 0;
        var entries = type == EntriesType ? VersionVector.Read(ref reader) : null;
        return new MergeMarker((MergeMarkerKind)seconds, request.Requester, entries ?? new VersionVector())
        {
            Versions = type == VersionsType ? ReadVersions(ref reader) : [],
        };
    }

    /// <summary>A command with a byte behind it, which says that it belongs to the merge whose turn it is.</summary>
    public static byte[] Sign(byte[] command) => [.. command, Signature];

    /// <summary>Whether a command was made by <see cref="Sign"/>.</summary>
    public static bool IsSigned(CollectionCore rules, ReadOnlySpan<byte> command) =>
        command is [.. var unsigned, Signature] && rules.IsWellFormed(unsigned);

    /// <summary>The command.</summary>
    public byte[] Encode(CollectionCore rules)
    {
        var request = rules.Encode(new SnapshotRequest(Member, DateTimeOffset.FromUnixTimeSeconds((long)Kind)));
        var writer = new PostcardWriter(new byte[MaxWriteLength + VersionVector.MaxLength + Versions.Sum(static v => MaxWriteLength * (1 + v.Writes.Length))]);
        if (!Entries.IsEmpty)
        {
            writer.WriteUInt64(EntriesType);
            Entries.Write(ref writer);
        }
        else if (Versions.Count > 0)
        {
            writer.WriteUInt64(VersionsType);
            WriteVersions(ref writer);
        }

        return [.. request, .. writer.Written];
    }

    /// <summary>None when they are malformed.</summary>
    private static KeyVersion[] ReadVersions(scoped ref PostcardReader reader)
    {
        if (!reader.TryReadCount(sizeof(ulong), out var count) || count > Merge.PortionCount)
            return [];
        var versions = new KeyVersion[count];
        for (var i = 0; i < count; i++)
        {
            if (!reader.TryReadRaw(sizeof(ulong), out var name) || !reader.TryReadCount(2, out var terms) || terms is 0 or > KeyVersions.MaxTerms)
                return [];
            versions[i] = new KeyVersion(BinaryPrimitives.ReadUInt64LittleEndian(name), new EntryName[terms]);
            foreach (ref var write in versions[i].Writes.AsSpan())
            {
                if (!reader.TryReadUInt64(out var term) || !reader.TryReadUInt64(out var index))
                    return [];
                write = new EntryName(term, index);
            }
        }

        return versions;
    }

    private void WriteVersions(ref PostcardWriter writer)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        writer.WriteCount(Versions.Count);
        foreach (var (name, writes) in Versions)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bytes, name);
            writer.WriteRaw(bytes);
            writer.WriteCount(writes.Length);
            foreach (var (term, index) in writes)
            {
                writer.WriteUInt64(term);
                writer.WriteUInt64(index);
            }
        }
    }
}

/// <summary>What a marker says; the numbers are on the wire.</summary>
internal enum MergeMarkerKind
{
    /// <summary>It is this member's turn, unless it is another one's.</summary>
    Claim = 0,

    /// <summary>It is this member's turn, whoever had it.</summary>
    Takeover = 1,

    /// <summary>It has written everything.</summary>
    Done = 2,

    /// <summary>The values of some keys have come from these writes, once the commands behind it are applied.</summary>
    Versions = 3,
}
