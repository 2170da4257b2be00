using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Functions.Protocol;

/// <summary>Finds a renamed JSON property, which the receiver would silently read as its default value.</summary>
internal static class JsonRenameCheck
{
    private const int MaxComparisons = 4096;

    /// <summary>Describes the first record in which each side has a property that the other side lacks. Returns null if there is none.</summary>
    public static string? FindConflict(Layout? receiverLayout, Layout? senderLayout)
    {
        if (JsonLayout.ExtractSchema(receiverLayout) is not { } receiver || JsonLayout.ExtractSchema(senderLayout) is not { } sender)
            return null;
        var pending = new Queue<(int Receiver, int Sender)>([(0, 0)]);
        var visited = new HashSet<(int, int)>();
        while (visited.Count < MaxComparisons && pending.TryDequeue(out var types))
        {
            var expected = Unwrap(receiver, types.Receiver);
            var actual = Unwrap(sender, types.Sender);
            if (expected.Kind != actual.Kind || expected.IsEnum)
                continue;
            if (expected.Kind == NodeKind.Record && FindExtraProperty(expected, actual) is { } missing && FindExtraProperty(actual, expected) is { } unknown)
            {
                return $"The receiver expects the JSON property {missing}, and the sender writes {unknown}. Keep the former name with "
                    + "[JsonPropertyName], or add and remove properties in separate releases.";
            }

            var pairs = expected.Kind is NodeKind.Record or NodeKind.Union
                ? expected.Members.Join(actual.Members, static member => member.Name, static member => member.Name, static (x, y) => (x.Type, y.Type), StringComparer.Ordinal)
                : expected.Members.Zip(actual.Members, static (x, y) => (x.Type, y.Type));
            foreach (var pair in pairs.Where(visited.Add))
                pending.Enqueue(pair);
        }

        return null;
    }

    private static LayoutNode Unwrap(Layout schema, int type) =>
        schema.Nodes[schema.Nodes[type] is { Kind: NodeKind.Option, Members: [var value] } ? value.Type : type];

    private static string? FindExtraProperty(LayoutNode node, LayoutNode other) => node.Members
        .Where(static member => member.Tag != JsonLayout.ComputedTag).Select(static member => member.Name)
        .Except(other.Members.Select(static member => member.Name), StringComparer.Ordinal).FirstOrDefault();
}
