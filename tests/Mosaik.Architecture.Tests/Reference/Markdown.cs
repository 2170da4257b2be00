namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Formats the tables of the reference pages.</summary>
internal static class Markdown
{
    public static string FormatHeader(params string[] columns) => $"\n{FormatRow(columns)}\n|{string.Concat(columns.Select(static _ => "---|"))}";

    public static string FormatRow(params string[] cells) => $"| {string.Join(" | ", cells)} |";

    /// <summary>Makes plain text safe for a table cell.</summary>
    public static string Escape(string? text) =>
        (text ?? "").ReplaceLineEndings(" ").Replace("|", "\\|", StringComparison.Ordinal).Replace("<", "&lt;", StringComparison.Ordinal);
}
