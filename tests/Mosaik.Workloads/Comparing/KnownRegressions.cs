using System.Globalization;

namespace Mosaik.Workloads.Comparing;

/// <summary>Reads the accepted trade-offs. Each line is "RELEASE SEED TRAFFIC METRIC BEFORE AFTER | REASON".</summary>
internal static class KnownRegressions
{
    /// <summary>Returns the figures of each entry by its first four columns.</summary>
    public static Dictionary<string, Figures> Parse(IEnumerable<string> lines)
    {
        var entries = new Dictionary<string, Figures>(StringComparer.Ordinal);
        foreach (var line in lines.Select(static line => line.Trim()).Where(static line => line is not ("" or ['#', ..])))
        {
            var words = line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
            if (words is not [_, _, _, "successes" or "median" or "p99" or "recovery", _, _, "|", _, ..] || !TryParse(words[4], out var before) || !TryParse(words[5], out var after))
                throw new FormatException($"A known regression must have the form 'RELEASE SEED TRAFFIC METRIC BEFORE AFTER | REASON': {line}");
            if (!entries.TryAdd(string.Join(' ', words[..4]), new(before, after)))
                throw new FormatException($"A known regression must be listed only once: {line}");
        }

        return entries;
    }

    private static bool TryParse(string text, out double value) =>
        double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out value) && double.IsFinite(value);
}
