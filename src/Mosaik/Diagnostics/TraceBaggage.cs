using System.Diagnostics;

namespace Mosaik.Diagnostics;

/// <summary>
/// Stores distributed tracing baggage as a list member in the W3C <c>tracestate</c> header of a job or message. The stored job format has
/// no other field for baggage that all releases accept. For example: <c>vendor=1,mosaik-baggage=tenant:acme;user:42;</c>.
/// </summary>
internal static class TraceBaggage
{
    private const string MemberPrefix = "mosaik-baggage=";
    private const int MaxStateLength = 512;

    /// <summary>
    /// The maximum length of the encoded baggage, chosen so that the baggage and a trace state of maximum length fit into one job header.
    /// </summary>
    private const int MaxLength = 1000;

    /// <summary>
    /// Builds the header from an activity's trace state and baggage. A trace state or baggage item that exceeds its length limit is
    /// omitted.
    /// </summary>
    public static string CreateHeader(Activity span)
    {
        var state = GetTraceState(span.TraceStateString);
        if (state is null || state.Length > MaxStateLength || state.AsSpan().ContainsAnyExceptInRange(' ', '~'))
            state = "";
        var items = "";
        foreach (var (key, value) in span.Baggage.DistinctBy(static item => item.Key, StringComparer.Ordinal))
        {
            if (key is null || value is null || key.Length + value.Length >= MaxLength)
                continue;
            var extendedItems = $"{items}{Uri.EscapeDataString(key)}:{Uri.EscapeDataString(value)};";
            if (extendedItems.Length <= MaxLength)
                items = extendedItems;
        }

        return items.Length == 0 ? state : $"{state},{MemberPrefix}{items}".TrimStart(',');
    }

    /// <summary>Returns the header with the baggage removed, or null if the header contains nothing else.</summary>
    public static string? GetTraceState(string? header) => string.Join(',', GetListMembers(header, isBaggage: false)) is { Length: > 0 } state ? state : null;

    /// <summary>Adds the header's baggage to an activity. The items are added in reverse, because AddBaggage prepends.</summary>
    public static void Restore(string? header, Activity? span)
    {
        foreach (var item in GetListMembers(header, isBaggage: true).SelectMany(static member => member[MemberPrefix.Length..].Split(';')).Reverse())
        {
            if (item.Split(':') is [var key, var value])
                span?.AddBaggage(Uri.UnescapeDataString(key), Uri.UnescapeDataString(value));
        }
    }

    private static IEnumerable<string> GetListMembers(string? header, bool isBaggage) =>
        header?.Split(',').Where(member => member.StartsWith(MemberPrefix, StringComparison.Ordinal) == isBaggage) ?? [];
}
