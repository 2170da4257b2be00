using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>The kind of type that a layout node describes. The values are persisted and sent to peers, so they must not change.</summary>
internal enum NodeKind : byte
{
    /// <summary>The root. Its members are the roles of a group, collection or stream, each tagged with a <see cref="LayoutUse"/>.</summary>
    Roles = 0,

    /// <summary>A type with a custom converter, whose encoding is unknown.</summary>
    Opaque = 1,

    /// <summary>A built-in type, identified by its name.</summary>
    Scalar = 2,

    /// <summary>A zigzag varint of <see cref="LayoutNode.Size"/> bits.</summary>
    Signed = 3,

    /// <summary>A varint of <see cref="LayoutNode.Size"/> bits.</summary>
    Unsigned = 4,

    Option = 5,
    Sequence = 6,
    Set = 7,

    /// <summary>An inline array of <see cref="LayoutNode.Size"/> elements.</summary>
    Array = 8,

    Map = 9,
    Record = 10,

    /// <summary>An enum; the tags of its members are their values.</summary>
    Enum = 11,

    /// <summary>A <c>[Flags]</c> enum, with one member for each bit.</summary>
    Flags = 12,

    /// <summary>A closed hierarchy; its members are the cases.</summary>
    Union = 13,
}

/// <summary>
/// How a type is used, which determines how it may evolve. The values are persisted and sent to peers, so they must not change.
/// </summary>
internal enum LayoutUse : byte
{
    /// <summary>Stored or replicated: all releases must read each other's values.</summary>
    Value = 0,

    /// <summary>Compared by its bytes: only names may change.</summary>
    Key = 1,

    /// <summary>Sent one way and not stored: only the receiver must be able to read it.</summary>
    Message = 2,
}

/// <summary>One type of a layout.</summary>
/// <param name="Kind">The kind of type.</param>
/// <param name="Name">The name of the type, without its namespace. It is compared only for a scalar.</param>
/// <param name="Members">The members, cases, or element types.</param>
/// <param name="Size">The bits of an integer, or the length of an inline array.</param>
internal sealed record LayoutNode(NodeKind Kind, string Name, ImmutableArray<LayoutMember> Members, int Size = 0)
{
    /// <summary>Whether members are identified by their tags rather than by their positions.</summary>
    public bool IsTagged => Kind is NodeKind.Enum or NodeKind.Flags or NodeKind.Union;

    public bool IsEnum => Kind is NodeKind.Enum or NodeKind.Flags;

    public bool IsInteger => Kind is NodeKind.Signed or NodeKind.Unsigned;
}

/// <summary>A member of a record or an enum, a case of a union, an element type, or a role.</summary>
/// <param name="Name">Its name; empty for an element type.</param>
/// <param name="Type">The index of its type in the layout; <see cref="NoType"/> for a member of an enum.</param>
/// <param name="Tag">The value of an enum member, the tag of a case, or the use of a role.</param>
internal sealed record LayoutMember(string Name, int Type, ulong Tag = 0)
{
    public const int NoType = -1;

    /// <summary>The encoded value that the member has when a value lacks it; null if it is required or not in an outermost record.</summary>
    public byte[]? Default { get; init; }

    /// <summary>Whether some release lacked the member, so that values without it may exist.</summary>
    public bool MayBeAbsent { get; init; }

    /// <summary>Whether only other releases have the member, so that values with it may exist although this release cannot read it.</summary>
    public bool IsRemoved { get; init; }
}
