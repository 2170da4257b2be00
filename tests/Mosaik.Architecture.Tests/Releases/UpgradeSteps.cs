using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests.Releases;

/// <summary>The edits of <c>tests/compat/upgrade-steps.txt</c>, which describes its format.</summary>
internal sealed class UpgradeSteps
{
    private readonly List<(Regex Pattern, string Replacement)> _edits = [];
    private readonly HashSet<Regex> _matched = [];

    /// <exception cref="FormatException">A line is malformed, or the changelog lacks a step.</exception>
    public UpgradeSteps(IEnumerable<string> lines, Changelog changelog)
    {
        var hasStep = false;
        foreach (var line in lines.Where(static line => line is not ("" or ['#', ..])))
        {
            if (line is ['>', ' ', .. var quote] && !string.IsNullOrWhiteSpace(quote))
                hasStep = changelog.Contains(quote) ? true : throw new FormatException($"The current section of the changelog must contain the upgrade step '{quote}'.");
            else if (hasStep && line.Split(" =>", 2) is [var pattern, var replacement])
                _edits.Add((new Regex(pattern, RegexOptions.Multiline, BusyMachine.Timeout), replacement.TrimStart()));
            else
                throw new FormatException($"An edit must have the form 'PATTERN => REPLACEMENT', and follow a line '> TEXT' that quotes the changelog: {line}");
        }
    }

    /// <summary>The patterns that no text has matched so far.</summary>
    public IEnumerable<string> UnusedPatterns => _edits.Where(edit => !_matched.Contains(edit.Pattern)).Select(static edit => $"{edit.Pattern}");

    public string Apply(string text)
    {
        foreach (var (pattern, replacement) in _edits)
        {
            if (pattern.IsMatch(text))
                _matched.Add(pattern);
            text = pattern.Replace(text, replacement);
        }

        return text;
    }
}
