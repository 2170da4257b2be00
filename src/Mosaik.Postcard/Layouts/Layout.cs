using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// The schema of the types of a group, collection or stream: their members, cases and defaults (docs/protocol/layouts.md). Postcard is not
/// self-describing, so layouts are compared to detect incompatible changes between application releases.
/// </summary>
/// <remarks>
/// The types form a graph, which has cycles if a type is recursive. Node 0 lists the roles, such as "key" and "value". A layout also
/// records the members that other releases had (<see cref="Merge"/>). Layouts are immutable, and equal if their encodings are.
/// </remarks>
internal sealed class Layout : IEquatable<Layout>
{
    private byte[]? _encoded;

    internal Layout(ImmutableArray<LayoutNode> nodes) => Nodes = nodes;

    public ImmutableArray<LayoutNode> Nodes { get; }

    public ImmutableArray<LayoutMember> Roles => Nodes[0].Members;

    /// <summary>The serialized layout. Readers reject more than <see cref="LayoutCodec.MaxBytes"/>.</summary>
    public ReadOnlyMemory<byte> Encoded => _encoded ??= LayoutCodec.Encode(this);

    /// <summary>Builds a layout from the converter of each role.</summary>
    public static Layout Of(params ReadOnlySpan<(string Role, LayoutUse Use, PostcardConverter Converter)> roles) =>
        new LayoutBuilder().Build(roles);

    /// <summary>
    /// Builds a layout of only the roles that contain a record, enum or union, or returns null if none does. Use it for objects whose id is
    /// derived from their type names, because any other type is fully described by its name.
    /// </summary>
    public static Layout? OfTypesWithMembers(IEnumerable<(string Role, LayoutUse Use, PostcardConverter Converter)> roles) =>
        roles.Where(static role => Of(role).Nodes.Any(static node => node.IsTagged || node.Kind == NodeKind.Record)).ToArray() is [_, ..] described
            ? Of(described)
            : null;

    /// <summary>Decodes untrusted bytes. Returns null if they are malformed or too large.</summary>
    public static Layout? Decode(ReadOnlySpan<byte> bytes) => LayoutCodec.Decode(bytes);

    /// <summary>
    /// Returns a message with the type, the member and the fix if <paramref name="other"/> is incompatible, or else null. For a
    /// <see cref="LayoutUse.Message"/>, the other release is the sender. A role that only one side has is not compared.
    /// </summary>
    public string? FindConflict(Layout other) => Equals(other) ? null : new LayoutCheck(this, other).Run();

    /// <summary>Returns this layout, extended by the additional current and removed members of a compatible layout.</summary>
    public Layout Merge(Layout other) => Equals(other) ? this : new LayoutMerge(this, other).Run();

    public LayoutMember? FindRole(string role) => Roles.FirstOrDefault(member => member.Name == role);

    public bool Equals(Layout? other) => other is not null && Encoded.Span.SequenceEqual(other.Encoded.Span);

    public override bool Equals(object? obj) => Equals(obj as Layout);

    public override int GetHashCode() => Encoded.Length;

    /// <summary>Formats the types for display, one member per line.</summary>
    public override string ToString() => LayoutText.Of(this);
}
