using System.Globalization;

namespace Mosaik.Discovery.Driver;

/// <summary>Formats a duration with its two largest units, such as <c>3 min 2 s</c>.</summary>
internal static class TimeText
{
    public static string Of(TimeSpan duration)
    {
        var seconds = (long)Math.Round(duration.TotalSeconds);
        return seconds switch
        {
            < 60 => Format(seconds, "s", 0, ""),
            < 60 * 60 => Format(seconds / 60, "min", seconds % 60, "s"),
            < 24 * 60 * 60 => Format(seconds / (60 * 60), "h", seconds / 60 % 60, "min"),
            _ => Format(seconds / (24 * 60 * 60), "d", seconds / (60 * 60) % 24, "h"),
        };
    }

    private static string Format(long large, string largeUnit, long small, string smallUnit) => small == 0
        ? string.Create(CultureInfo.InvariantCulture, $"{large} {largeUnit}")
        : string.Create(CultureInfo.InvariantCulture, $"{large} {largeUnit} {small} {smallUnit}");
}
