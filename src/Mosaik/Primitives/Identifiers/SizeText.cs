using System.Globalization;

namespace Mosaik.Primitives;

/// <summary>Parses sizes in settings and on the command line. As in Kubernetes, Ki to Ti are powers of 1024, and k to T are powers of 1000.</summary>
internal static class SizeText
{
    /// <summary>Returns the number of bytes, or null if the text is not a size.</summary>
    public static long? Parse(string text)
    {
        // Docker reads 512m as mebibytes, and Kubernetes as half a byte.
        if (Split(text) is not var (number, unit) || unit == "m")
            return null;
        long? unitBytes = unit.ToUpperInvariant() switch
        {
            "" or "B" when number.Scale == 0 => 1,
            "K" or "KB" => 1_000,
            "M" or "MB" => 1_000_000,
            "G" or "GB" => 1_000_000_000,
            "T" or "TB" => 1_000_000_000_000,
            "KI" or "KIB" => 1L << 10,
            "MI" or "MIB" => 1L << 20,
            "GI" or "GIB" => 1L << 30,
            "TI" or "TIB" => 1L << 40,
            _ => null,
        };
        return number <= long.MaxValue / unitBytes ? (long?)(number * unitBytes) : null;
    }

    /// <summary>Separates a number from the unit that follows it. Returns null if the text does not start with a number.</summary>
    public static (decimal Number, string Unit)? Split(string text)
    {
        if (text.Length > SettingText.MaxScalarLength)
            return null;
        var trimmed = SettingText.Trim(text).AsSpan();
        var unit = trimmed.TrimStart("+0123456789.");
        return decimal.TryParse(trimmed[..^unit.Length], NumberStyles.Float, CultureInfo.InvariantCulture, out var number)
            ? (number, unit.TrimStart().ToString())
            : null;
    }
}
