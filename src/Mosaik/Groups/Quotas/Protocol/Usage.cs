using System.Globalization;
using System.Runtime.InteropServices;

namespace Mosaik.Groups.Quotas.Protocol;

/// <summary>The bytes that count against a quota, and the quota.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Usage(long Used, long Limit)
{
    /// <summary>The limit of a node without a quota. Sums and small multiples of it do not overflow.</summary>
    public const long Unlimited = 1L << 54;

    public const int WarningPercent = 80;

    public bool HasLimit => Limit < Unlimited;

    public long Room => Limit - Used;

    public long Percent => 100 * Used / Math.Max(1, Limit);

    /// <summary>The change of the room that peers need to learn of.</summary>
    public long Step => Math.Max(Room / 4, Limit / 256);

    public static string TextOf(long bytes) => bytes switch
    {
        < 1 << 20 => string.Create(CultureInfo.InvariantCulture, $"{bytes / 1024.0:0.#} KiB"),
        < 1 << 30 => string.Create(CultureInfo.InvariantCulture, $"{bytes / (double)(1 << 20):0.#} MiB"),
        _ => string.Create(CultureInfo.InvariantCulture, $"{bytes / (double)(1 << 30):0.##} GiB"),
    };

    /// <summary>Whether peers need this value. The steps become smaller as the room does, so a node far below its quota is quiet.</summary>
    public bool DiffersFrom(Usage announced) => Math.Abs(Room - announced.Room) > Math.Min(Step, announced.Step);

    public override string ToString() => $"{TextOf(Used)} of {TextOf(Limit)}";
}
