using System.Runtime.InteropServices;
using Microsoft.Extensions.Caching.Hybrid;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>The options of one call, completed with the defaults.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntrySettings(HybridCacheEntryFlags Flags, TimeSpan Expiration, TimeSpan LocalExpiration)
{
    private static readonly TimeSpan DefaultExpiration = TimeSpan.FromMinutes(5), MaxExpiration = TimeSpan.FromDays(36_500);

    /// <summary>A call's <c>Expiration</c> overrides both default expirations, and the local expiration never exceeds the overall one of the same options.</summary>
    public static EntrySettings Resolve(HybridCacheEntryOptions? options, HybridCacheEntryOptions? defaults) => new(
        options?.Flags ?? defaults?.Flags ?? HybridCacheEntryFlags.None,
        Min(options?.Expiration ?? defaults?.Expiration ?? DefaultExpiration, MaxExpiration),
        Min(LocalExpirationOf(options) ?? LocalExpirationOf(defaults) ?? DefaultExpiration, MaxExpiration));

    public static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;

    public bool Allows(HybridCacheEntryFlags disableFlag) => (Flags & disableFlag) == HybridCacheEntryFlags.None;

    private static TimeSpan? LocalExpirationOf(HybridCacheEntryOptions? options) =>
        options?.LocalCacheExpiration is { } local ? Min(local, options.Expiration ?? local) : options?.Expiration;
}
