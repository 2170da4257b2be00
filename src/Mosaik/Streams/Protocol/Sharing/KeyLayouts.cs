using System.Diagnostics.CodeAnalysis;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>The rules by which equal keys get equal hashes in all producers (docs/protocol/streams.md#keys).</summary>
internal static class KeyLayouts
{
    public const string ConflictText =
        "The producer's key has an incompatible type, so equal keys would go to different members. Keep the key's type, or finish the rollout.";

    /// <summary>The producer would encode the member's keys differently.</summary>
    public static readonly CloseCode Conflict = new(10409);

    /// <summary>Encodes values that are equal in .NET alike, although postcard preserves their scale or kind.</summary>
    public static PostcardSerializer Normalizer { get; } = new(
        new Normalizing<decimal>(static value => value == 0 ? 0 : value / 1.0000000000000000000000000000m), // the quotient has no trailing zeros
        new Normalizing<DateTime>(static value => value.Kind == DateTimeKind.Unspecified ? DateTime.SpecifyKind(value, DateTimeKind.Utc) : value));

    /// <summary>Describes a key without what its hash ignores: a nullable type, and records with one member. Returns null for a custom encoding.</summary>
    public static Layout? Create(PostcardConverter converter)
    {
        var layout = Layout.Create(("key", LayoutUse.Key, converter));
        var type = layout.Roles[0].Type;
        if (layout.Nodes[type].Kind == NodeKind.Option)
            type = layout.Nodes[type].Members[0].Type;
        for (var depth = 0; depth < layout.Nodes.Length && layout.Nodes[type] is { Kind: NodeKind.Record, Members: [var only] }; depth++)
            type = only.Type;
        return layout.Nodes[type].Kind == NodeKind.Opaque
            ? null
            : new Layout(layout.Nodes.SetItem(0, layout.Nodes[0] with { Members = [layout.Roles[0] with { Type = type }] }));
    }

    /// <summary>Whether each value that both types have is encoded alike. An integer may be wider, and an enum may have more members.</summary>
    public static bool HaveSameHashes(Layout producer, Layout member) => producer.FindConflict(member, keysMayGrow: true) is null;

    public static string Describe(Layout key) => LayoutText.FormatTypeName(key, key.Roles[0].Type);

    private sealed class Normalizing<TValue>(Func<TValue, TValue> normalize) : PostcardConverter<TValue>
    {
        private readonly PostcardConverter<TValue> _inner = PostcardSerializer.Default.GetConverter<TValue>();

        public override int MinimumSize => _inner.MinimumSize;

        public override void Write(ref PostcardWriter writer, in TValue value) => _inner.Write(ref writer, normalize(value));

        public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TValue value) => _inner.TryRead(ref reader, out value);
    }
}
