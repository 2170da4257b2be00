using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>
/// Parses and formats durations in settings and on the command line: a number of seconds, numbers with units (<c>1m30s</c>, <c>30 days</c>),
/// ISO 8601 (<c>P30D</c>), or the format of <see cref="TimeSpan"/> (<c>00:00:05</c>).
/// </summary>
internal static class DurationText
{
    private const double Minute = 60, Hour = 60 * Minute, Day = 24 * Hour;

    /// <exception cref="FormatException">The text is invalid, ambiguous or out of range.</exception>
    public static TimeSpan Parse(string text)
    {
        text = SettingText.TrimBounded(text, SettingText.MaxScalarLength);
        return ParseSeconds(text) switch
        {
            null => throw CreateException(text, "is not a duration such as 500ms, 2.5s, 1m30s or 30d. The units are ms, s, m (minutes), h, d and w"),
            >= 0.001 and <= 365 * Day and var seconds => TimeSpan.FromSeconds(seconds),
            _ => throw CreateException(text, "must be between 1 ms and 365 days"),
        };
    }

    public static bool TryParse(string text, out TimeSpan duration)
    {
        try
        {
            duration = Parse(text);
            return true;
        }
        catch (FormatException)
        {
            duration = default;
            return false;
        }
    }

    public static string Format(TimeSpan duration) => duration switch
    {
        { TotalSeconds: < 1 } => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMilliseconds:0.#} ms"),
        { TotalSeconds: < 120 } => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalSeconds:0.#} s"),
        { TotalMinutes: < 120 } => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMinutes:0} m"),
        _ => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalHours:0} h"),
    };

    private static double? ParseSeconds(string text)
    {
        if (text.Split(':') is [var hours, _, _] && ParseNumber(hours) >= 24 && !hours.Contains('.', StringComparison.Ordinal))
            throw CreateException(text, $"is ambiguous, because .NET reads a first number above 23 as days. Write {hours}h or {hours}d");
        if (text.Split(':') is [var first, var second] && ParseNumber(first) is not null && ParseNumber(second) is not null)
            throw CreateException(text, $"is ambiguous, because it can start with minutes or with hours. Write {first}m{second}s or {first}h{second}m");
        if (text.Contains(':', StringComparison.Ordinal))
            return text.AsSpan().Count(':') > 1 && TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out var time) ? time.TotalSeconds : null;
        if (text is not ['P' or 'p', _, ..])
            return ParseNumber(text) ?? SumUnits(text);

        // In ISO 8601, M means months before the T, and minutes after the T.
        var parts = text[1..].ToUpperInvariant().Split('T', 2);
        return SumUnits(parts[0]) + (parts is [_, var timePart] ? SumUnits(timePart.Replace('M', 'm')) : 0);
    }

    /// <summary>Adds up numbers with descending units. Returns null for other text.</summary>
    private static double? SumUnits(ReadOnlySpan<char> text)
    {
        var (sum, previousUnit) = (0.0, double.MaxValue);
        while (!text.IsEmpty)
        {
            var rest = text.TrimStart("0123456789.");
            var unitLength = rest.IndexOfAnyInRange('0', '9') is >= 0 and var nextNumber ? nextNumber : rest.Length;
            if (ParseNumber(text[..^rest.Length]) is not { } number || ParseUnit(rest[..unitLength].Trim().ToString()) is not { } unit || unit >= previousUnit)
                return null;
            (sum, previousUnit) = (sum + (number * unit), unit);
            text = rest[unitLength..];
        }

        return sum;
    }

    private static double? ParseUnit(string unit) => unit.ToUpperInvariant() switch
    {
        "MS" or "MILLISECOND" or "MILLISECONDS" => 0.001,
        "S" or "SEC" or "SECS" or "SECOND" or "SECONDS" => 1,
        "M" or "MIN" or "MINS" or "MINUTE" or "MINUTES" when unit != "M" => Minute, // a capital M often means months
        "H" or "HR" or "HRS" or "HOUR" or "HOURS" => Hour,
        "D" or "DAY" or "DAYS" => Day,
        "W" or "WEEK" or "WEEKS" => 7 * Day,
        _ => null,
    };

    private static double? ParseNumber(ReadOnlySpan<char> text) =>
        double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number) ? number : null;

    private static FormatException CreateException(string text, string problem) => new($"\"{SettingText.Visible(text)}\" {problem}");
}
