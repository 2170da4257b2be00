using System.Runtime.InteropServices;
using Microsoft.Extensions.Caching.Hybrid;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>The effective options of one cache call, with defaults applied.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntrySettings(HybridCacheEntryFlags Flags, TimeSpan Expiration, TimeSpan LocalExpiration)
{
    private static readonly TimeSpan DefaultExpiration = TimeSpan.FromMinutes(5), MaxExpiration = TimeSpan.FromDays(36_500);

    /// <summary>
    /// Merges the options of a call with the defaults. The call's <c>Expiration</c> overrides both default expirations. Within one options
    /// object, <c>LocalCacheExpiration</c> is capped at <c>Expiration</c>.
    /// </summary>
    public static EntrySettings Resolve(HybridCacheEntryOptions? options, HybridCacheEntryOptions? defaults) => new(
        options?.Flags ?? defaults?.Flags ?? HybridCacheEntryFlags.None,
        TimeMath.Min(options?.Expiration ?? defaults?.Expiration ?? DefaultExpiration, MaxExpiration),
        TimeMath.Min(GetLocalExpiration(options) ?? GetLocalExpiration(defaults) ?? DefaultExpiration, MaxExpiration));

    public bool IsFlagClear(HybridCacheEntryFlags disableFlag) => (Flags & disableFlag) == HybridCacheEntryFlags.None;

    private static TimeSpan? GetLocalExpiration(HybridCacheEntryOptions? options) =>
        options?.LocalCacheExpiration is { } localExpiration ? TimeMath.Min(localExpiration, options.Expiration ?? localExpiration) : options?.Expiration;
}
