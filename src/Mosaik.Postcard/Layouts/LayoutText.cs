using System.Globalization;
using System.Text;

namespace Mosaik.Postcard.Layouts;

/// <summary>Formats type schemas (<see cref="Layout"/>) as human-readable text.</summary>
internal static class LayoutText
{
    private const int MaxShownDepth = 4;

    public static string Format(Layout layout)
    {
        var text = new StringBuilder();
        foreach (var role in layout.Roles)
            text.Append(CultureInfo.InvariantCulture, $"{role.Name}: {FormatTypeName(layout, role.Type)}\n");
        foreach (var node in layout.Nodes.Where(static node => node.Kind == NodeKind.Record || node.IsTagged))
        {
            text.Append(CultureInfo.InvariantCulture, $"{node.Kind.ToString().ToLowerInvariant()} {node.Name}\n");
            foreach (var member in node.Members)
            {
                text.Append("  ").Append(node.IsTagged ? $"{member.Name} = {FormatTag(member.Tag)}" : $"{FormatTypeName(layout, member.Type)} {member.Name}");
                if (member.Default is { } bytes)
                    text.Append(" (default 0x").Append(Convert.ToHexStringLower(bytes)).Append(')');
                text.Append(member.IsRemoved ? " (removed)\n" : "\n");
            }
        }

        return text.ToString();
    }

    /// <summary>Formats a tag as a signed number, because enum values can be negative.</summary>
    public static string FormatTag(ulong tag) => ((long)tag).ToString(CultureInfo.InvariantCulture);

    /// <summary>Formats a type's name in C# syntax.</summary>
    public static string FormatTypeName(Layout layout, int type) => FormatTypeName(layout, type, 0);

    private static string FormatTypeName(Layout layout, int type, int depth)
    {
        var node = layout.Nodes[type];
        return depth == MaxShownDepth ? "…" : node.Kind switch
        {
            NodeKind.Option => $"{FormatElement(0)}?",
            NodeKind.Sequence => $"{FormatElement(0)}[]",
            NodeKind.Set => $"Set<{FormatElement(0)}>",
            NodeKind.Array => string.Create(CultureInfo.InvariantCulture, $"{FormatElement(0)}[{node.Size}]"),
            NodeKind.Map => $"Dictionary<{FormatElement(0)}, {FormatElement(1)}>",
            NodeKind.Opaque => $"{node.Name} (custom converter)",
            _ => node.Name,
        };

        string FormatElement(int index) => FormatTypeName(layout, node.Members[index].Type, depth + 1);
    }
}
