using System.Diagnostics;
using Mosaik.Jobs.Protocol;

namespace Mosaik.Jobs.Driver;

/// <summary>Carries baggage as a member of a job's <c>tracestate</c>, because the stored format has no other place that all releases accept.</summary>
internal static class JobBaggage
{
    private const string Member = "mosaik-baggage=";

    /// <summary>The limit on the baggage, chosen so that it fits into a job header together with the longest trace state.</summary>
    private const int MaxLength = 1000;

    /// <summary>Returns the header for a job. It omits a state or an item that does not fit.</summary>
    public static string HeaderOf(Activity span)
    {
        var state = StateOf(span.TraceStateString) is { } text && JobText.Fits(text, JobLimits.TextLength) && System.Text.Ascii.IsValid(text) ? text : "";
        var items = "";
        foreach (var (key, value) in span.Baggage.DistinctBy(static item => item.Key, StringComparer.Ordinal))
        {
            if (key?.Length + value?.Length < MaxLength && $"{items}{Uri.EscapeDataString(key!)}:{Uri.EscapeDataString(value!)};" is { Length: <= MaxLength } longer) // a null length fails the comparison
                items = longer;
        }

        return items.Length == 0 ? state : $"{state},{Member}{items}".TrimStart(',');
    }

    /// <summary>Returns a header without its baggage, or null if nothing else is in it.</summary>
    public static string? StateOf(string? header) => string.Join(',', MembersOf(header, isBaggage: false)) is { Length: > 0 } state ? state : null;

    public static void Restore(string? header, Activity? span)
    {
        foreach (var item in MembersOf(header, isBaggage: true).SelectMany(static member => member[Member.Length..].Split(';')).Reverse())
        {
            if (item.Split(':') is [var key, var value])
                span?.AddBaggage(Uri.UnescapeDataString(key), Uri.UnescapeDataString(value));
        }
    }

    private static IEnumerable<string> MembersOf(string? header, bool isBaggage) =>
        header?.Split(',').Where(member => member.StartsWith(Member, StringComparison.Ordinal) == isBaggage) ?? [];
}
