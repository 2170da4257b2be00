using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests.Releases;

/// <summary>The current section of a changelog, which is its first one.</summary>
internal sealed class Changelog(string text)
{
    private readonly string _section = text.Split("\n## [")[1];

    public bool Contains(string quote) => _section.Contains(quote, StringComparison.Ordinal);

    /// <summary>Whether a code span has the name as a whole word. A type or a metric is not named by a longer name that starts with it.</summary>
    public bool Names(string name) => _section.Split('\n').SelectMany(CodeSpans.Find)
        .Any(span => Regex.IsMatch(span, $@"(?<![\w-]){Regex.Escape(name)}(?![\w-]|\.\w)", RegexOptions.None, BusyMachine.Timeout));
}
