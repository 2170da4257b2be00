using System.Globalization;

namespace Mosaik.Quotas.Protocol;

/// <summary>A configured quota: either a size or a percentage of the capacity. Both values are null if the quota is disabled.</summary>
internal sealed record QuotaSetting(long? Bytes, int? Percent)
{
    public const string FormatRequirement = "must be a percentage such as 50%, an integer with the unit MiB or GiB such as 512MiB, or off";

    public bool IsOff => Bytes is null && Percent is null;

    /// <summary>Returns null if the text is null or invalid. Kubernetes' units Mi and Gi are accepted too.</summary>
    public static QuotaSetting? Parse(string? text)
    {
        var setting = text?.Trim().ToUpperInvariant() ?? "";
        if (setting == "OFF")
            return new(null, null);
        var digitCount = setting.AsSpan().IndexOfAnyExceptInRange('0', '9');

        // The limit of 7 digits rules out an overflow.
        if (digitCount is < 1 or > 7 || int.Parse(setting.AsSpan(0, digitCount), CultureInfo.InvariantCulture) is not (> 0 and var number))
            return null;
        return setting[digitCount..].TrimStart() switch
        {
            "%" when number <= 100 => new(null, number),
            "MI" or "MIB" => new((long)number << 20, null),
            "GI" or "GIB" => new((long)number << 30, null),
            _ => null,
        };
    }

    /// <summary>
    /// Returns the quota in bytes, capped at <paramref name="maxPercent"/> of the memory or disk capacity. If <paramref name="capacity"/> is
    /// null (unknown, as in a simulation), only <see cref="Bytes"/> applies.
    /// </summary>
    public long GetLimitBytes(long? capacity, int maxPercent) => IsOff ? Usage.Unlimited
        : Math.Min(Bytes ?? Usage.Unlimited, (capacity / 100 * Math.Min(Percent ?? maxPercent, maxPercent)) ?? Usage.Unlimited);
}
