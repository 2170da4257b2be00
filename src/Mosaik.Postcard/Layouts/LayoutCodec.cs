using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Encodes and decodes type schemas, called layouts (docs/protocol/layouts.md#encoding). A layout is a list of nodes, one per type. A node
/// has members (fields, cases or element types), and each member refers to its type by node index. That index is stored plus one, so that 0
/// means no type. Node 0 is the root. Its members are the roles: the named top-level types, such as a map's "key" and "value".
/// </summary>
internal static class LayoutCodec
{
    /// <summary>The maximum encoded size, which also bounds the number of types and members.</summary>
    public const int MaxBytes = 60 * 1024;

    private const int MaxNameLength = 200;
    private const byte Version = 1;
    private const int MaxRoles = 16;
    private const int MinNodeBytes = 4, MinMemberBytes = 4;
    private const byte HasDefaultFlag = 1, MayBeAbsentFlag = 2, IsRemovedFlag = 4;

    /// <summary>Truncates a name to the length that readers accept, without splitting a surrogate pair.</summary>
    public static string TruncateName(string name)
    {
        if (name.Length <= MaxNameLength)
            return name;
        return char.IsHighSurrogate(name[MaxNameLength - 1]) ? name[..(MaxNameLength - 1)] : name[..MaxNameLength];
    }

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
                var flags = (member.Default is null ? 0 : HasDefaultFlag)
                    | (member.MayBeAbsent ? MayBeAbsentFlag : 0)
                    | (member.IsRemoved ? IsRemovedFlag : 0);
                writer.WriteByte((byte)flags);
                if (member.Default is { } bytes)
                    writer.WriteBytes(bytes);
            }
        }

        return writer.ToArrayAndDispose();
    }

    public static Layout? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes, PostcardForm.Canonical);
        if (bytes.Length > MaxBytes || !reader.TryReadByte(out var version) || version != Version)
            return null;
        if (!reader.TryReadCount(MinNodeBytes, out var count) || count == 0)
            return null;
        var nodes = ImmutableArray.CreateBuilder<LayoutNode>(count);
        while (nodes.Count < count)
        {
            var mustBeRoot = nodes.Count == 0;
            if (ReadNode(ref reader, count) is not { } node || (node.Kind == NodeKind.Roles) != mustBeRoot)
                return null;
            nodes.Add(node);
        }

        return reader.IsAtEnd ? new Layout(nodes.MoveToImmutable()) : null;
    }

    private static LayoutNode? ReadNode(ref PostcardReader reader, int nodeCount)
    {
        if (!reader.TryReadByte(out var kind) || ReadName(ref reader) is not { } name)
            return null;
        if (!reader.TryReadUInt32(out var size) || size > int.MaxValue || !reader.TryReadCount(MinMemberBytes, out var count))
            return null;
        var members = ImmutableArray.CreateBuilder<LayoutMember>(count);
        while (members.Count < count)
        {
            if (ReadMember(ref reader, nodeCount) is not { } member)
                return null;
            members.Add(member);
        }

        var node = new LayoutNode((NodeKind)kind, name, members.MoveToImmutable(), (int)size);
        return HasValidMemberTypes(node) && IsValidForItsKind(node) ? node : null;
    }

    private static LayoutMember? ReadMember(ref PostcardReader reader, int nodeCount)
    {
        if (ReadName(ref reader) is not { } name || !reader.TryReadUInt32(out var typePlusOne) || typePlusOne > nodeCount)
            return null;
        if (!reader.TryReadUInt64(out var tag) || !reader.TryReadByte(out var flags) || flags > (HasDefaultFlag | MayBeAbsentFlag | IsRemovedFlag))
            return null;
        var hasDefault = (flags & HasDefaultFlag) != 0;
        var defaultValue = ReadOnlySpan<byte>.Empty;
        if (hasDefault && !reader.TryReadBytes(out defaultValue))
            return null;
        return new LayoutMember(name, (int)typePlusOne - 1, tag)
        {
            Default = hasDefault ? defaultValue.ToArray() : null,
            MayBeAbsent = (flags & MayBeAbsentFlag) != 0,
            IsRemoved = (flags & IsRemovedFlag) != 0,
        };
    }

    // Names are printed to logs and terminals, so control characters are rejected.
    private static string? ReadName(ref PostcardReader reader) =>
        reader.TryReadString(out var name) && name.Length <= MaxNameLength && !name.Any(char.IsControl) ? name : null;

    // An enum member has no type. Every other member needs a type, which must not be the root.
    private static bool HasValidMemberTypes(LayoutNode node) =>
        node.Members.All(member => node.IsEnum ? member.Type == LayoutMember.NoType : member.Type > 0);

    // The Tag of a role is a LayoutUse, and the Size of an integer is its width in bits.
    private static bool IsValidForItsKind(LayoutNode node) =>
        node.Kind switch
        {
            NodeKind.Roles => node.Members.Length <= MaxRoles && node.Members.All(static role => role.Tag <= (ulong)LayoutUse.Message),
            NodeKind.Opaque or NodeKind.Scalar => node.Members.IsEmpty,
            NodeKind.Signed or NodeKind.Unsigned => node.Members.IsEmpty && node.Size is 16 or 32 or 64 or 128,
            NodeKind.Option or NodeKind.Sequence or NodeKind.Set or NodeKind.Array => node.Members.Length == 1,
            NodeKind.Map => node.Members.Length == 2,
            NodeKind.Union => node.Members.DistinctBy(static member => member.Tag).Count() == node.Members.Length,
            NodeKind.Record or NodeKind.Enum or NodeKind.Flags => true,
            _ => false,
        };
}
