using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Encodes and decodes type schemas, called layouts (docs/protocol/layouts.md#encoding). A member's type index is stored plus one, so that
/// 0 means no type. Decoding rejects out-of-range type indexes and malformed nodes.
/// </summary>
internal static class LayoutCodec
{
    /// <summary>The maximum encoded size, which also bounds the number of types and members.</summary>
    public const int MaxBytes = 60 * 1024;

    private const int MaxNameLength = 200;
    private const byte Version = 1;
    private const byte HasDefaultFlag = 1, MayBeAbsentFlag = 2, IsRemovedFlag = 4;

    /// <summary>Truncates a name to the length that readers accept.</summary>
    public static string TruncateName(string name) =>
        name.Length <= MaxNameLength ? name : name[..(char.IsHighSurrogate(name[MaxNameLength - 1]) ? MaxNameLength - 1 : MaxNameLength)];

    public static byte[] Encode(Layout layout)
    {
        var writer = new PostcardWriter([]);
        writer.WriteByte(Version);
        writer.WriteCount(layout.Nodes.Length);
        foreach (var node in layout.Nodes)
        {
            writer.WriteByte((byte)node.Kind);
            writer.WriteString(node.Name);
            writer.WriteCount(node.Size);
            writer.WriteCount(node.Members.Length);
            foreach (var member in node.Members)
            {
                writer.WriteString(member.Name);
                writer.WriteCount(member.Type + 1);
                writer.WriteUInt64(member.Tag);
                writer.WriteByte(
                    (byte)((member.Default is null ? 0 : HasDefaultFlag) | (member.MayBeAbsent ? MayBeAbsentFlag : 0) | (member.IsRemoved ? IsRemovedFlag : 0)));
                if (member.Default is { } bytes)
                    writer.WriteBytes(bytes);
            }
        }

        return writer.ToArrayAndDispose();
    }

    public static Layout? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes, PostcardForm.Canonical);

        // Every node and every member takes at least 4 bytes, which bounds the counts.
        if (bytes.Length > MaxBytes || !reader.TryReadByte(out var version) || version != Version
            || !reader.TryReadCount(4, out var count) || count == 0)
            return null;
        var nodes = ImmutableArray.CreateBuilder<LayoutNode>(count);
        while (nodes.Count < count)
        {
            // Node 0 is the root, which lists the top-level types (roles). No other node may be a root or refer to the root.
            if (ReadNode(ref reader, count) is not { } node || (node.Kind == NodeKind.Roles) != (nodes.Count == 0))
                return null;
            nodes.Add(node);
        }

        return reader.IsAtEnd ? new Layout(nodes.MoveToImmutable()) : null;
    }

    private static LayoutNode? ReadNode(ref PostcardReader reader, int nodeCount)
    {
        if (!reader.TryReadByte(out var kind) || ReadName(ref reader) is not { } name
            || !reader.TryReadUInt32(out var size) || size > int.MaxValue || !reader.TryReadCount(4, out var count))
            return null;
        var members = ImmutableArray.CreateBuilder<LayoutMember>(count);
        while (members.Count < count)
        {
            var value = ReadOnlySpan<byte>.Empty;
            if (ReadName(ref reader) is not { } member || !reader.TryReadUInt32(out var type) || type > nodeCount
                || !reader.TryReadUInt64(out var tag) || !reader.TryReadByte(out var flags) || flags > (HasDefaultFlag | MayBeAbsentFlag | IsRemovedFlag)
                || ((flags & HasDefaultFlag) != 0 && !reader.TryReadBytes(out value)))
                return null;
            members.Add(new LayoutMember(member, (int)type - 1, tag)
            {
                Default = (flags & HasDefaultFlag) != 0 ? value.ToArray() : null,
                MayBeAbsent = (flags & MayBeAbsentFlag) != 0,
                IsRemoved = (flags & IsRemovedFlag) != 0,
            });
        }

        var node = new LayoutNode((NodeKind)kind, name, members.MoveToImmutable(), (int)size);
        return IsWellFormed(node) ? node : null;
    }

    // Names are printed to logs and terminals, so control characters are rejected.
    private static string? ReadName(ref PostcardReader reader) =>
        reader.TryReadString(out var name) && name.Length <= MaxNameLength && !name.Any(char.IsControl) ? name : null;

    private static bool IsWellFormed(LayoutNode node) =>
        node.Members.All(member => node.IsEnum ? member.Type == LayoutMember.NoType : member.Type > 0) && node.Kind switch
        {
            NodeKind.Roles => node.Members.Length <= 16 && node.Members.All(static role => role.Tag <= (ulong)LayoutUse.Message),
            NodeKind.Opaque or NodeKind.Scalar => node.Members.IsEmpty,
            NodeKind.Signed or NodeKind.Unsigned => node.Members.IsEmpty && node.Size is 16 or 32 or 64 or 128,
            NodeKind.Option or NodeKind.Sequence or NodeKind.Set or NodeKind.Array => node.Members.Length == 1,
            NodeKind.Map => node.Members.Length == 2,
            NodeKind.Union => node.Members.DistinctBy(static member => member.Tag).Count() == node.Members.Length,
            NodeKind.Record or NodeKind.Enum or NodeKind.Flags => true,
            _ => false,
        };
}
