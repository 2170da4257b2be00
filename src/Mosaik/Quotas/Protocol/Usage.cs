using System.Globalization;
using System.Runtime.InteropServices;

namespace Mosaik.Quotas.Protocol;

/// <summary>The used bytes and the limit of a quota.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Usage(long UsedBytes, long Limit)
{
    /// <summary>
    /// The limit that represents "no quota". It is small enough that adding limits or multiplying by a small factor does not overflow.
    /// </summary>
    public const long Unlimited = 1L << 54;

    public const int WarningPercent = 80;

    public bool HasLimit => Limit < Unlimited;

    public long FreeBytes => Limit - UsedBytes;

    public long Percent => 100 * UsedBytes / Math.Max(1, Limit);

    /// <summary>
    /// How much <see cref="FreeBytes"/> must change before peers are told: by a quarter, so that a node far below its quota rarely sends
    /// updates. The minimum of 1/256 of the limit keeps a nearly full node from announcing every small change.
    /// </summary>
    public long AnnounceThreshold => Math.Max(FreeBytes / 4, Limit / 256);

    public static string FormatBytes(long bytes) => bytes switch
    {
        < 1 << 20 => string.Create(CultureInfo.InvariantCulture, $"{bytes / 1024.0:0.#} KiB"),
        < 1 << 30 => string.Create(CultureInfo.InvariantCulture, $"{bytes / (double)(1 << 20):0.#} MiB"),
        _ => string.Create(CultureInfo.InvariantCulture, $"{bytes / (double)(1 << 30):0.##} GiB"),
    };

    /// <summary>Returns whether the usage has changed enough to be announced to peers again.</summary>
    public bool DiffersSignificantlyFrom(Usage lastAnnouncedUsage) =>
        Math.Abs(FreeBytes - lastAnnouncedUsage.FreeBytes) > Math.Min(AnnounceThreshold, lastAnnouncedUsage.AnnounceThreshold);

    public override string ToString() => $"{FormatBytes(UsedBytes)} of {FormatBytes(Limit)}";
}
