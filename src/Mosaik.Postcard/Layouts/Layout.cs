using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// The schema of the data types that a group, collection or stream uses: their fields, union cases and default values
/// (docs/protocol/layouts.md). Postcard is not self-describing, so layouts are compared to detect incompatible changes between application
/// releases.
/// </summary>
/// <remarks>
/// A layout is a graph with one node per type, and has cycles if a type is recursive. Node 0 is the root and lists the roles. A role is a
/// named top-level type, such as a map's "key" or "value". After <see cref="Merge"/>, a layout also includes fields that exist only in
/// other releases. Layouts are immutable, and are compared by their serialized bytes.
/// </remarks>
internal sealed class Layout : IEquatable<Layout>
{
    private byte[]? _encoded;

    internal Layout(ImmutableArray<LayoutNode> nodes) => Nodes = nodes;

    public ImmutableArray<LayoutNode> Nodes { get; }

    public ImmutableArray<LayoutMember> Roles => Nodes[0].Members;

    /// <summary>The name of a type whose JSON schema did not fit into this layout, or null. The name is not serialized.</summary>
    public string? OmittedType { get; init; }

    /// <summary>The serialized layout. It cannot be decoded if it is larger than <see cref="LayoutCodec.MaxBytes"/>.</summary>
    public ReadOnlyMemory<byte> Encoded => _encoded ??= LayoutCodec.Encode(this);

    /// <summary>Builds a layout from each role's converter. A role's <c>Use</c> determines which changes to its type are compatible.</summary>
    public static Layout Create(params ReadOnlySpan<(string Role, LayoutUse Use, PostcardConverter Converter)> roles) =>
        new LayoutBuilder().Build(roles);

    /// <summary>
    /// Builds a layout that includes only the roles whose types contain a record, enum or union. Returns null if there is no such role. Use
    /// this method if the group, collection or stream id is derived from the type names. The omitted types cannot change without changing
    /// their names, and therefore the id.
    /// </summary>
    public static Layout? CreateForCompositeTypes(IEnumerable<(string Role, LayoutUse Use, PostcardConverter Converter)> roles)
    {
        var compositeRoles = roles.Where(static role => Create(role).Nodes.Any(IsComposite)).ToArray();
        return compositeRoles.Length > 0 ? Create(compositeRoles) : null;

        static bool IsComposite(LayoutNode node) => node.IsTagged || node.Kind == NodeKind.Record; // enums and unions are tagged
    }

    /// <summary>Decodes untrusted bytes. Returns null if they are malformed or too large.</summary>
    public static Layout? Decode(ReadOnlySpan<byte> bytes) => LayoutCodec.Decode(bytes);

    /// <summary>
    /// Checks whether <paramref name="other"/> is compatible with this layout. Returns null if so, or else an error message that names the
    /// conflicting member and suggests a fix. For <see cref="LayoutUse.Message"/> roles, <paramref name="other"/> describes the sender.
    /// Roles that exist in only one layout are ignored.
    /// With <paramref name="keysMayGrow"/>, a key may also change in ways that alter no encoded key. That is safe only where the layouts of
    /// all releases are merged, so that a number cannot get two meanings.
    /// </summary>
    public string? FindConflict(Layout other, bool keysMayGrow = false) =>
        Equals(other) ? null : new LayoutCompatibilityChecker(this, other, keysMayGrow).FindConflict();

    /// <summary>
    /// Returns a copy of this layout that also includes all members that exist only in <paramref name="other"/>. The layouts must be
    /// compatible.
    /// </summary>
    public Layout Merge(Layout other) => Equals(other) ? this : new LayoutMerger(this, other).Run();

    public LayoutMember? FindRole(string role) => Roles.FirstOrDefault(member => member.Name == role);

    public Layout WithRoles(ImmutableArray<LayoutMember> roles) => new(Nodes.SetItem(0, Nodes[0] with { Members = roles }));

    public bool Equals(Layout? other) => other is not null && Encoded.Span.SequenceEqual(other.Encoded.Span);

    public override bool Equals(object? obj) => Equals(obj as Layout);

    public override int GetHashCode() => Encoded.Length;

    /// <summary>Formats the types for display, one member per line.</summary>
    public override string ToString() => LayoutText.Format(this);
}
