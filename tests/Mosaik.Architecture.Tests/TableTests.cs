namespace Mosaik.Architecture.Tests;

/// <summary>
/// Checks that every Markdown table starts with a header. A stray blank line would make the following rows render as plain text.
/// </summary>
public sealed class TableTests
{
    [Fact]
    public void Tables_start_with_a_header_row() => SourceText.AssertNone(
        from file in SourceText.Files
        where file.EndsWith(".md", StringComparison.Ordinal)
        let lines = SourceText.Lines(file).Select(static line => line.Line).Append("").ToList()
        from row in Enumerable.Range(0, lines.Count)
        where lines[row].StartsWith('|') && (row == 0 || !lines[row - 1].StartsWith('|'))
        where !lines[row + 1].StartsWith('|') || lines[row + 1].Trim('|', '-', ':', ' ').Length > 0
        select $"{file}:{row + 1}: {lines[row]}");
}
