using System.Runtime.InteropServices;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>A generation that a value was loaded under. The value is valid only while that generation is current.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Dependency(ulong Id, ulong Generation);

/// <summary>
/// The current generation of every key and tag, in a Mosaik cache that all servers share. To invalidate a key or tag is to remove its
/// generation. A generation that is evicted or lost therefore causes a miss and never a stale value, and memory is bounded by that cache.
/// </summary>
/// <remarks>Keys and tags are known by their digests. A collision invalidates one more value.</remarks>
/// <param name="cache">The shared cache.</param>
/// <param name="seed">Differs between servers and between starts, so that no generation is used twice.</param>
internal sealed class Generations(Cache<ulong, ulong> cache, ulong seed) : IAsyncDisposable
{
    /// <summary>The tag that every entry has.</summary>
    public const string Wildcard = "*";

    private static readonly TimeSpan MinIdleLifetime = TimeSpan.FromHours(1);

    private ulong _last = seed;

    public static ulong OfAll { get; } = OfTag(Wildcard);

    public static ulong OfKey(string key) => CacheText.Digest(key) << 2;

    public static ulong OfTag(string tag) => (CacheText.Digest(tag) << 2) | 1;

    /// <summary>
    /// The id of what the L2 cache holds for a key. Only values that were read from there depend on it, so invalidating it does not discard a
    /// value that a factory is computing.
    /// </summary>
    public static ulong OfL2Copy(ulong key) => key | 2;

    /// <summary>Whether a peer runs a release that shares the generations.</summary>
    public bool AreSharedWith(PeerId peer) => cache.IsOpenOn(peer);

    public bool IsCurrent(Dependency dependency) => cache.TryGet(dependency.Id, out var generation) && generation == dependency.Generation;

    public bool AreCurrent(Dependency[] dependencies)
    {
        foreach (var dependency in dependencies)
        {
            if (!IsCurrent(dependency))
                return false;
        }

        return true;
    }

    /// <summary>Gets the current generations, and starts those that no server has. Call it before loading the value.</summary>
    /// <param name="ids">The keys and tags.</param>
    /// <param name="lifetime">How long the value will be cached.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<Dependency[]> AcquireAsync(IEnumerable<ulong> ids, TimeSpan lifetime, CancellationToken cancellationToken)
    {
        return await Task.WhenAll(ids.Select(AcquireOneAsync)).ConfigureAwait(false);

        async Task<Dependency> AcquireOneAsync(ulong id)
        {
            try
            {
                return new(id, await cache.GetOrAddAsync(id, (_, _) => new(Next()), null, IdleLifetime(lifetime), cancellationToken).ConfigureAwait(false));
            }
            catch (NetworkClosedException)
            {
                // A request that outlives the node still gets its value. This generation is never current, so the value is not cached.
                return new(id, Next());
            }
        }
    }

    /// <summary>Replaces a generation. The task completes when all servers have the new one.</summary>
    public Task ReplaceAsync(ulong id, TimeSpan lifetime, out Dependency dependency)
    {
        var generation = Next();
        dependency = new(id, generation);
        return SetAsync();

        async Task SetAsync() => await cache.SetAsync(id, generation, null, IdleLifetime(lifetime), CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>Removes a generation on this server immediately. The task completes when all servers have removed it.</summary>
    public async Task InvalidateAsync(ulong id) => await cache.RemoveAsync(id, CancellationToken.None).ConfigureAwait(false);

    /// <summary>Removes a generation without waiting for the other servers.</summary>
    public void Invalidate(ulong id) => cache.Remove(id);

    public ValueTask DisposeAsync() => cache.DisposeAsync();

    private static TimeSpan IdleLifetime(TimeSpan lifetime) => lifetime > MinIdleLifetime ? lifetime : MinIdleLifetime;

    private ulong Next() => Interlocked.Increment(ref _last);
}
