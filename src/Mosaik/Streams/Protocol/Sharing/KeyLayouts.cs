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
}
