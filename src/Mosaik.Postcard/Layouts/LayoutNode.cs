using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// The kind of type that a node in a schema (<see cref="Layout"/>) describes. The numeric values are persisted and sent to peers, so they
/// must not change.
/// </summary>
internal enum NodeKind : byte
{
    /// <summary>
    /// The root node. It has one member for each role that a type plays in a group, collection or stream. For example, a map has the roles
    /// "key" and "value". Each role is tagged with a <see cref="LayoutUse"/>.
    /// </summary>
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

    /// <summary>A base type with a fixed set of derived types. The node's members are the derived types (union cases).</summary>
    Union = 13,
}

/// <summary>
/// How a type is used, which determines how it may evolve. The values are persisted and sent to peers, so they must not change.
/// </summary>
internal enum LayoutUse : byte
{
    /// <summary>The type is stored or replicated, so all application releases must be able to read each other's values.</summary>
    Value = 0,

    /// <summary>Values are compared by their encoded bytes, so no change may alter those bytes.</summary>
    Key = 1,

    /// <summary>Values are sent but never stored, so only the receiver must be able to read the sender's values.</summary>
    Message = 2,
}

/// <summary>Describes one type in a layout.</summary>
/// <param name="Kind">The kind of type.</param>
/// <param name="Name">The type's name, without its namespace. Compatibility checks ignore the name, except for scalar types.</param>
/// <param name="Members">The members, cases, or element types.</param>
/// <param name="Size">
/// The width of an integer in bits, or the length of an inline array. For a scalar, it is a code that tells apart types with the same name
/// (see <see cref="BuiltInLayouts"/>).
/// </param>
internal sealed record LayoutNode(NodeKind Kind, string Name, ImmutableArray<LayoutMember> Members, int Size = 0)
{
    /// <summary>Whether members are identified by their tags rather than by their positions.</summary>
    public bool IsTagged => Kind is NodeKind.Enum or NodeKind.Flags or NodeKind.Union;

    public bool IsEnum => Kind is NodeKind.Enum or NodeKind.Flags;

    public bool IsInteger => Kind is NodeKind.Signed or NodeKind.Unsigned;
}

/// <summary>A child of a <see cref="LayoutNode"/>: a record field, enum member, union case, element type or role.</summary>
/// <param name="Name">The member's name. Empty for an element type.</param>
/// <param name="Type">The node index of the member's type, or <see cref="NoType"/> for an enum member.</param>
/// <param name="Tag">
/// An enum member's value, a union case's tag, or a role's <see cref="LayoutUse"/>. For a renamed field, the <see cref="HashName"/> of its first name.
/// </param>
internal sealed record LayoutMember(string Name, int Type, ulong Tag = 0)
{
    public const int NoType = -1;

    /// <summary>
    /// The encoded default value, used when serialized data does not include this member. Null if the member is required or does not belong
    /// to a top-level record.
    /// </summary>
    public byte[]? Default { get; init; }

    /// <summary>Whether stored values may lack this member, because some application release did not have it.</summary>
    public bool MayBeAbsent { get; init; }

    /// <summary>Whether only other releases have this member. Stored values may contain it, but this release cannot read it.</summary>
    public bool IsRemoved { get; init; }

    private ulong FieldIdentity => Tag != 0 ? Tag : HashName(Name);

    public static ulong HashName(string name) => BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name)));

    /// <summary>Whether two fields have the same name, or have had the same first name.</summary>
    public bool IsSameField(LayoutMember other) => Name == other.Name || FieldIdentity == other.FieldIdentity;
}
