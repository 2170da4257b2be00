using System.Globalization;

namespace Mosaik.Discovery.Driver;

/// <summary>Formats a duration with its two largest units, such as <c>3 min 2 s</c>.</summary>
internal static class TimeText
{
    public static string Format(TimeSpan duration)
    {
        var seconds = (long)Math.Round(duration.TotalSeconds);
        return seconds switch
        {
            < 60 => FormatUnits(seconds, "s", 0, ""),
            < 60 * 60 => FormatUnits(seconds / 60, "min", seconds % 60, "s"),
            < 24 * 60 * 60 => FormatUnits(seconds / (60 * 60), "h", seconds / 60 % 60, "min"),
            _ => FormatUnits(seconds / (24 * 60 * 60), "d", seconds / (60 * 60) % 24, "h"),
        };
    }

    private static string FormatUnits(long majorValue, string majorUnit, long minorValue, string minorUnit) => minorValue == 0
        ? string.Create(CultureInfo.InvariantCulture, $"{majorValue} {majorUnit}")
        : string.Create(CultureInfo.InvariantCulture, $"{majorValue} {majorUnit} {minorValue} {minorUnit}");
}
