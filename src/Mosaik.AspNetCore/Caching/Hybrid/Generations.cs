using System.Runtime.InteropServices;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// The generation (version number) that a key or tag had when a value was loaded. The value is valid only while that generation is current.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Dependency(ulong Id, ulong Generation)
{
    /// <summary>
    /// Whether <c>SetAsync</c> may have shared a value with the other servers under this generation. If not, there is no need to query them.
    /// The generation's lowest bit stores this flag.
    /// </summary>
    public bool MayHaveValue => ulong.IsOddInteger(Generation);
}

/// <summary>
/// Invalidates HybridCache values on all servers. Every key and tag has a generation, stored in a Mosaik cache that all servers share. A
/// value remembers the generations that it was loaded under, so removing a generation invalidates the value. Evicting or losing a generation
/// therefore causes a miss, never a stale value, and the shared cache's size limit bounds the memory usage.
/// <para>The L2 cache (such as Redis) has no generations. It stores a <i>removal mark</i> per tag: the time of the tag's last removal, which
/// invalidates older entries. The servers also use the shared cache to agree on these times.</para>
/// </summary>
/// <param name="cache">The shared cache.</param>
/// <param name="seed">
/// The starting point for new generation numbers. It must differ between servers and between restarts, so that no generation is used twice.
/// </param>
internal sealed class Generations(Cache<ulong, ulong> cache, ulong seed) : IAsyncDisposable
{
    /// <summary>The tag that every entry has.</summary>
    public const string Wildcard = "*";

    // The shared cache is keyed by ids: the hash of a key or tag, followed by two bits for the kind (0 for a key). A hash collision only
    // invalidates an additional value. An id of TimestampKind maps to a time instead of a generation.
    // Parameters of type ulong that are named key or tag are such ids.
    private const int KindBits = 2;
    private const ulong TagKind = 1, L2CopyKind = 2, TimestampKind = 3;

    /// <summary>How long the servers retain the timestamps and values that are needed to repair concurrent writes to the L2 cache.</summary>
    public static readonly TimeSpan RaceWindow = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan MinIdleLifetime = TimeSpan.FromHours(1);

    private ulong _allocatedCount;

    public static ulong WildcardId { get; } = GetTagId(Wildcard);

    private IEnumerable<KeyValuePair<ulong, ulong>> EntriesAtDisposal => cache.GetFinalEntries();

    public static ulong GetKeyId(string key) => CacheText.ComputeDigest(key) << KindBits;

    public static ulong GetTagId(string tag) => (CacheText.ComputeDigest(tag) << KindBits) | TagKind;

    /// <summary>
    /// Returns a second id for a key, on which only the values that were read from the L2 cache depend. Invalidating this id discards those
    /// values, but not a value that the application's factory is computing for the same key.
    /// </summary>
    public static ulong GetL2CopyId(ulong key) => key | L2CopyKind;

    /// <summary>Whether a peer runs a release that shares the generations.</summary>
    public bool AreSharedWith(PeerId peer) => cache.IsOpenOn(peer);

    /// <summary>Returns the current generation, which is 0 if this server has none.</summary>
    public Dependency Find(ulong id) => new(id, cache.TryGet(id, out var generation) ? generation : 0);

    /// <summary>
    /// Whether the id has no generation. Returns false while this server is joining, because its copy of the cache is still incomplete.
    /// </summary>
    public bool IsKnownAbsent(ulong id) => cache.IsWarm && !cache.TryGet(id, out _);

    public bool IsCreatedLocally(Dependency dependency)
    {
        // This server's n-th generation is (seed + n) << 1, plus the MayHaveValue bit. Solve for n.
        var allocationNumber = (dependency.Generation - (seed << 1)) >> 1;
        return allocationNumber <= Volatile.Read(ref _allocatedCount);
    }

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

    /// <summary>
    /// Gets the current generations of keys and tags, and creates those that no server has. Call it before loading a value that will be
    /// cached for <paramref name="lifetime"/>.
    /// </summary>
    public Task<Dependency[]> AcquireAsync(IEnumerable<ulong> ids, TimeSpan lifetime) => Task.WhenAll(ids.Select(async id =>
    {
        var idleLifetime = TimeMath.Max(lifetime, MinIdleLifetime);
        var generation = await GetOrAddAsync(id, AllocateGeneration(), lifetime: null, idleLifetime).ConfigureAwait(false);
        return new Dependency(id, generation);
    }));

    /// <summary>Allocates a generation without storing it. <paramref name="hasValue"/> sets <see cref="Dependency.MayHaveValue"/>.</summary>
    public Dependency Create(ulong id, bool hasValue) => new(id, AllocateGeneration() | (hasValue ? 1UL : 0));

    /// <summary>Replaces a generation on this server immediately. The task completes when all servers have the new one.</summary>
    public async Task ReplaceAsync(Dependency newGeneration, TimeSpan lifetime)
    {
        var idleLifetime = TimeMath.Max(lifetime, MinIdleLifetime);
        await cache.SetAsync(newGeneration.Id, newGeneration.Generation, lifetime: null, idleLifetime, CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>
    /// Chooses the time (UTC ticks) with which to recreate a removal mark that the L2 cache lacks. The first server's proposal wins. Servers
    /// that recreated the mark with different times would invalidate each other's entries.
    /// </summary>
    public async Task<long> AgreeOnRemovalTimeAsync(Dependency tag, long utcTicks)
    {
        // Each removal of the tag changes its generation, and thus this id. A time proposed before a removal is therefore never reused.
        var proposalId = (tag.Generation << KindBits) | TimestampKind;
        return (long)await GetOrAddAsync(proposalId, (ulong)utcTicks, RaceWindow, idleLifetime: null).ConfigureAwait(false);
    }

    /// <summary>
    /// Records when a tag was removed. The record is kept for <see cref="RaceWindow"/>, because the removal mark in the L2 cache may be
    /// delayed or overwritten during that time.
    /// </summary>
    public async Task RecordRemovalAsync(ulong tag, long utcTicks) =>
        await cache.SetAsync(tag | TimestampKind, (ulong)utcTicks, RaceWindow, slidingLifetime: null, CancellationToken.None).ConfigureAwait(false);

    /// <summary>Returns the time recorded by <see cref="RecordRemovalAsync"/>, or 0 if there is no record.</summary>
    public long GetRecentRemovalTime(ulong tag) => (long)Find(tag | TimestampKind).Generation;

    /// <summary>Removes a generation on this server immediately. The task completes when all servers have removed it.</summary>
    public async Task InvalidateAsync(ulong id) => await cache.RemoveAsync(id, CancellationToken.None).ConfigureAwait(false);

    /// <summary>Removes a generation without waiting for the other servers.</summary>
    public void Invalidate(ulong id) => cache.Remove(id);

    /// <summary>Adopts the generations of a disposed instance that used the same memory cache, so that the values there stay valid.</summary>
    public void CopyFrom(Generations previous)
    {
        foreach (var (id, generation) in previous.EntriesAtDisposal)
            cache.Set(id, generation, lifetime: null, MinIdleLifetime);
    }

    public ValueTask DisposeAsync() => cache.DisposeAsync();

    private async Task<ulong> GetOrAddAsync(ulong id, ulong proposal, TimeSpan? lifetime, TimeSpan? idleLifetime)
    {
        try
        {
            return await cache.GetOrAddAsync(id, (_, _) => new(proposal), lifetime, idleLifetime, CancellationToken.None).ConfigureAwait(false);
        }
        catch (NetworkClosedException)
        {
            // A request that outlives the node still gets its value. No generation is current then, so the value is not cached.
            return proposal;
        }
    }

    private ulong AllocateGeneration() => (seed + Interlocked.Increment(ref _allocatedCount)) << 1;
}
