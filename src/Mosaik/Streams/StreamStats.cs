using System.Globalization;
using System.Runtime.InteropServices;

namespace Mosaik.Streams;

/// <summary>A snapshot of the traffic counters of a channel or a consumer.</summary>
/// <param name="Datums">The total number of messages. Reconnecting does not reset it.</param>
/// <param name="Bytes">The total payload bytes, excluding each message's 4-byte length prefix.</param>
/// <param name="Uptime">How long the connection has been continuously up, or null if it is down.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct StreamStats(long Datums, long Bytes, TimeSpan? Uptime)
{
    private static readonly string[] Units = ["B", "kB", "MB", "GB", "TB"];

    /// <summary>Returns a human-readable summary, such as <c>uptime: 2m 30s, datums: 15432, bytes: 1.23 MB</c>.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"uptime: {(Uptime is { } uptime ? FormatDuration(uptime) : "N/A")}, datums: {Datums}, bytes: {FormatSize(Bytes)}");

    private static string FormatDuration(TimeSpan duration)
    {
        if (duration < TimeSpan.FromSeconds(1))
            return string.Create(CultureInfo.InvariantCulture, $"{duration.Milliseconds}ms");
        (int Value, string Unit)[] parts =
            [(duration.Days, "d"), (duration.Hours, "h"), (duration.Minutes, "m"), (duration.Seconds, "s")];
        return string.Join(' ', parts.Where(static p => p.Value > 0)
            .Select(static p => p.Value.ToString(CultureInfo.InvariantCulture) + p.Unit));
    }

    /// <summary>Formats a size in decimal units. Truncates to two decimals, so that a value never rounds up to the next unit.</summary>
    private static string FormatSize(long bytes)
    {
        var unit = 0;
        decimal value = bytes;
        while (value >= 1000 && unit < Units.Length - 1)
        {
            value /= 1000;
            unit++;
        }

        return string.Create(CultureInfo.InvariantCulture, $"{decimal.Truncate(value * 100) / 100:0.##} {Units[unit]}");
    }
}
