using Mosaik.Primitives;

namespace Mosaik.Quotas.Protocol;

/// <summary>A configured quota: either a size or a percentage of the capacity. Both values are null if the quota is disabled.</summary>
internal sealed record QuotaSetting(long? Bytes, decimal? Percent)
{
    public const string FormatRequirement = "must be a percentage from 1% to 100%, a size of at least 1MB such as 512MiB, 1.5Gi or 2GB, or off";

    // A smaller number is a percentage or a size whose unit was forgotten, and would stop all writes.
    private const long MinBytes = 1_000_000;

    public bool IsOff => Bytes is null && Percent is null;

    /// <summary>Returns null if the text is null or invalid.</summary>
    public static QuotaSetting? Parse(string? text) => text switch
    {
        null => null,
        _ when text.AsSpan().Trim().Equals("off", StringComparison.OrdinalIgnoreCase) => new(null, null),
        _ when SizeText.Split(text) is ( >= 1 and <= 100 and var percent, "%") => new(null, percent),
        _ => SizeText.Parse(text) is >= MinBytes and var bytes ? new(Math.Min(bytes, Usage.Unlimited), null) : null,
    };

    /// <summary>
    /// Returns the quota in bytes, capped at <paramref name="maxPercent"/> of the memory or disk capacity. If <paramref name="capacity"/> is
    /// null (unknown, as in a simulation), only <see cref="Bytes"/> applies.
    /// </summary>
    public long GetLimitBytes(long? capacity, int maxPercent) => IsOff ? Usage.Unlimited
        : Math.Min(Bytes ?? Usage.Unlimited, (long?)(capacity / 100 * Math.Min(Percent ?? maxPercent, maxPercent)) ?? Usage.Unlimited);
}
