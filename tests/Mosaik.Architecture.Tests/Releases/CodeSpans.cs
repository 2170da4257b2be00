namespace Mosaik.Architecture.Tests.Releases;

internal static class CodeSpans
{
    /// <summary>Returns the texts between backticks in a line of Markdown.</summary>
    public static IEnumerable<string> Find(string line) => line.Split('`').Where(static (_, index) => index % 2 == 1);
}
