using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Describes how the types of a group, collection or stream are encoded: their members, cases and defaults
/// (docs/protocol/layouts.md). Postcard bytes do not describe themselves, so layouts are what tells two releases apart.
/// </summary>
/// <remarks>
/// The types form a graph, which has cycles if a type is recursive. Node 0 lists the roles, such as "key" and "value". A layout also
/// remembers the members that other releases had (<see cref="Remember"/>). Layouts are immutable, and equal if their encodings are.
/// </remarks>
internal sealed class Layout : IEquatable<Layout>
{
    private byte[]? _encoded;

    internal Layout(ImmutableArray<LayoutNode> nodes) => Nodes = nodes;

    public ImmutableArray<LayoutNode> Nodes { get; }

    public ImmutableArray<LayoutMember> Roles => Nodes[0].Members;

    /// <summary>The encoding. Readers refuse one of more than <see cref="LayoutCodec.MaxBytes"/>.</summary>
    public ReadOnlyMemory<byte> Encoded => _encoded ??= LayoutCodec.Encode(this);

    /// <summary>The layout of types in their roles.</summary>
    public static Layout Of(params ReadOnlySpan<(string Role, LayoutUse Use, PostcardConverter Converter)> roles) =>
        new LayoutBuilder().Build(roles);

    /// <summary>
    /// The layout of the roles that contain a record, an enum or a union; null if none does. It suits objects whose id is derived from the
    /// names of their types, because the name of any other type says all that is known about it.
    /// </summary>
    public static Layout? OfTypesWithMembers(IEnumerable<(string Role, LayoutUse Use, PostcardConverter Converter)> roles) =>
        roles.Where(static role => Of(role).Nodes.Any(static node => node.IsTagged || node.Kind == NodeKind.Record)).ToArray() is [_, ..] described
            ? Of(described)
            : null;

    /// <summary>Reads an encoding that may come from anyone; null if it is malformed or too large.</summary>
    public static Layout? Decode(ReadOnlySpan<byte> bytes) => LayoutCodec.Decode(bytes);

    /// <summary>
    /// Why this release cannot share data with another, with the type, the member and the fix; null if it can. For a
    /// <see cref="LayoutUse.Message"/> the other release is the sender. A role that only one side has is not compared.
    /// </summary>
    public string? FindConflict(Layout other) => Equals(other) ? null : new LayoutCheck(this, other).Run();

    /// <summary>This layout, extended by what a compatible layout has or remembers in addition.</summary>
    public Layout Remember(Layout other) => Equals(other) ? this : new LayoutMerge(this, other).Run();

    public LayoutMember? FindRole(string role) => Roles.FirstOrDefault(member => member.Name == role);

    public bool Equals(Layout? other) => other is not null && Encoded.Span.SequenceEqual(other.Encoded.Span);

    public override bool Equals(object? obj) => Equals(obj as Layout);

    public override int GetHashCode() => Encoded.Length;

    /// <summary>The types as text for people, one member on a line.</summary>
    public override string ToString() => LayoutText.Of(this);
}
