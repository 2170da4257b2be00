using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>
/// Parses and formats durations in settings and on the command line: a number with ms, s, m, h or d (seconds by default), or <c>00:00:05</c>.
/// </summary>
internal static class DurationText
{
    private static readonly (string Unit, double Seconds)[] SecondsPerUnit = [("ms", 0.001), ("s", 1), ("m", 60), ("h", 3600), ("d", 86_400)];

    public static TimeSpan Parse(string text) =>
        TryParse(text, out var duration) ? duration : throw new FormatException($"\"{text}\" is not a duration such as 20s, 2.5s or 500ms");

    public static bool TryParse(string text, out TimeSpan duration)
    {
        var seconds = ParseSeconds(SettingText.Trim(text));
        var isValid = seconds is >= 0.001 and <= 365 * 86_400.0;
        duration = isValid ? TimeSpan.FromSeconds(seconds) : default;
        return isValid;
    }

    public static string Format(TimeSpan duration) => duration switch
    {
        { TotalSeconds: < 1 } => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMilliseconds:0.#} ms"),
        { TotalSeconds: < 120 } => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalSeconds:0.#} s"),
        { TotalMinutes: < 120 } => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMinutes:0} m"),
        _ => string.Create(CultureInfo.InvariantCulture, $"{duration.TotalHours:0} h"),
    };

    /// <summary>Returns zero for invalid text. A bare number is not passed to <c>TimeSpan.TryParse</c>, which would read it as days.</summary>
    private static double ParseSeconds(string text)
    {
        if (text.Contains(':', StringComparison.Ordinal))
            return TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out var time) ? time.TotalSeconds : 0;
        var (unit, seconds) = Array.Find(SecondsPerUnit, u => text.EndsWith(u.Unit, StringComparison.Ordinal));
        var digits = text.AsSpan(0, text.Length - (unit?.Length ?? 0)).TrimEnd();
        return double.TryParse(digits, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number)
            ? number * (unit is null ? 1 : seconds)
            : 0;
    }
}
