using System.Runtime.InteropServices;

namespace Mosaik.Caching.Protocol;

/// <summary>The expiration settings of a cache entry.</summary>
/// <param name="Lifetime">The time to live, at most <see cref="CacheSettings.InfiniteLifetime"/>.</param>
/// <param name="SlidingExpiration">The sliding expiration, or zero for none.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Expiry(TimeSpan Lifetime, TimeSpan SlidingExpiration = default);
