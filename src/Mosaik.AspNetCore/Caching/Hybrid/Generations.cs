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
    /// Whether <c>SetAsync</c> may have stored a value for this generation in <see cref="SharedValues"/>. Such generations are odd, so a server
    /// that sees an even one need not ask the other servers for a value.
    /// </summary>
    public bool MayHaveValue => ulong.IsOddInteger(Generation);
}

/// <summary>
/// Each server keeps HybridCache values in its own memory, yet removing a key or tag must invalidate them on all servers. The servers therefore
/// share a Mosaik cache that maps each key and tag to a <i>generation</i>: a version number that is never reused.
/// <para>Suppose that server A loads a value while its tag "prices" has generation 40. A serves the value only while "prices" still maps to 40.
/// To remove the tag, server B deletes that mapping, so A's next read misses and creates a new generation. Evicting the mapping has the same
/// effect: a miss, never a stale value.</para>
/// <para>The L2 cache (such as Redis) uses times instead. There, B writes a <i>removal mark</i>, "prices was removed at 12:00", and readers ignore
/// older entries with that tag. The shared cache briefly holds these times too, because the servers' writes to L2 can race.</para>
/// <para>A slow write can put an entry into L2 after its key was removed. A server therefore <i>announces</i> each entry with its key's generation before
/// the write. If that generation is still current afterwards, the server replaces the announcement with a <i>receipt</i> in L2, which outlives the servers.
/// Readers accept an announced entry only in its generation, and any other entry only with its receipt.</para>
/// </summary>
/// <param name="cache">The shared cache.</param>
/// <param name="seed">The base for new generations. It must differ between servers and between restarts, so that none is used twice.</param>
internal sealed class Generations(Cache<ulong, ulong> cache, ulong seed) : IAsyncDisposable
{
    /// <summary>The tag that every entry has.</summary>
    public const string Wildcard = "*";

    // The shared cache is keyed by ids of the form (hash << KindBits) | kind, where a key's kind is 0. If two hashes collide, removing one key
    // or tag merely invalidates the other too. An id of TimestampKind maps to a time (UTC ticks), or to the generation of an announced entry.
    private const int KindBits = 2;
    private const ulong TagKind = 1, L2CopyKind = 2, TimestampKind = 3;

    /// <summary>A slow L2 write can overwrite a newer value or mark. The servers keep the newer one this long, to correct for that.</summary>
    public static readonly TimeSpan RaceWindow = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan MinIdleLifetime = TimeSpan.FromHours(1);

    private ulong _allocatedCount;

    public static ulong WildcardId { get; } = GetTagId(Wildcard);

    private IEnumerable<KeyValuePair<ulong, ulong>> EntriesAtDisposal => cache.GetFinalEntries();

    public static ulong GetKeyId(string key) => CacheText.ComputeDigest(key) << KindBits;

    public static ulong GetTagId(string tag) => (CacheText.ComputeDigest(tag) << KindBits) | TagKind;

    /// <summary>
    /// Returns a second id for a key, on which only the in-memory copies of its L2 entry depend. A server can still read the old L2 entry after the
    /// key's generation has changed. Invalidating this id once L2 is updated discards such copies, but keeps a newly set or computed value.
    /// </summary>
    public static ulong GetL2CopyId(ulong keyId) => keyId | L2CopyKind;

    /// <summary>Returns the current generation, which is 0 if this server has none.</summary>
    public Dependency Find(ulong id) => new(id, cache.TryGetValue(id, out var generation) ? generation : 0);

    /// <summary>
    /// Whether the id has no generation. Returns false while this server is joining, because its copy of the cache is still incomplete.
    /// </summary>
    public bool IsKnownAbsent(ulong id) => cache.IsWarm && !cache.TryGetValue(id, out _);

    public bool IsCreatedLocally(Dependency dependency)
    {
        // Inverts AllocateGeneration, whose n-th result is (seed + n) << 1. Another server's seed yields an n far above this server's count.
        var allocationNumber = (dependency.Generation - (seed << 1)) >> 1;
        return allocationNumber <= Volatile.Read(ref _allocatedCount);
    }

    public bool IsCurrent(Dependency dependency) => cache.TryGetValue(dependency.Id, out var generation) && generation == dependency.Generation;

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
    /// Chooses the time (UTC ticks) to write if L2 has no removal mark for a tag. Readers reject entries without a mark, since L2 may have evicted
    /// it. The first server's proposal wins: if A wrote 12:00 and B then wrote 12:01, B would invalidate the entries that A stored in between.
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
    public async Task RecordRemovalAsync(ulong tagId, long utcTicks) =>
        await cache.SetAsync(tagId | TimestampKind, (ulong)utcTicks, RaceWindow, slidingLifetime: null, CancellationToken.None).ConfigureAwait(false);

    /// <summary>Returns the time recorded by <see cref="RecordRemovalAsync"/>, or 0 if there is no record.</summary>
    public long GetRecentRemovalTime(ulong tagId) => (long)Find(tagId | TimestampKind).Generation; // this id maps to a time

    /// <summary>Announces an entry to all servers.</summary>
    public async Task AnnounceAsync(Dependency key, StoredEntry entry, long now)
    {
        var lifetime = TimeMath.Max(TimeSpan.FromTicks(entry.ExpiresAt - now), RaceWindow);
        await cache.SetAsync(GetAnnouncementId(key.Id, entry), key.Generation, lifetime, slidingLifetime: null, CancellationToken.None).ConfigureAwait(false);
    }

    public Task WithdrawAsync(ulong keyId, StoredEntry entry) => InvalidateAsync(GetAnnouncementId(keyId, entry));

    /// <summary>Records that L2 may still hold an old entry of a key. That entry's expiration is unknown, so the record stays until it is evicted.</summary>
    public async Task RecordFailedWriteAsync(ulong keyId, long utcTicks) =>
        await cache.SetAsync(GetFailedWriteId(keyId), (ulong)utcTicks, lifetime: null, slidingLifetime: null, CancellationToken.None).ConfigureAwait(false);

    /// <summary>
    /// Whether an L2 entry was written after its key had changed, or is older than a replacement that has failed. Returns null if the entry's
    /// receipt decides.
    /// </summary>
    public async ValueTask<bool?> IsOutdatedAsync(ulong keyId, StoredEntry entry)
    {
        if (entry.CreatedAt <= (long?)await FindRecordAsync(GetFailedWriteId(keyId)).ConfigureAwait(false))
            return true;
        return await FindRecordAsync(GetAnnouncementId(keyId, entry)).ConfigureAwait(false) is { } generation ? !IsCurrent(new(keyId, generation)) : null;
    }

    /// <summary>Removes a generation on this server immediately. The task completes when all servers have removed it.</summary>
    public async Task InvalidateAsync(ulong id) => await cache.RemoveAsync(id, CancellationToken.None).ConfigureAwait(false);

    /// <summary>Adopts the generations of a disposed instance that used the same memory cache, so that the values there stay valid.</summary>
    public void CopyFrom(Generations previous)
    {
        foreach (var (id, generation) in previous.EntriesAtDisposal)
            cache.Set(id, generation, lifetime: null, MinIdleLifetime);
    }

    public ValueTask DisposeAsync() => cache.DisposeAsync();

    private static ulong GetAnnouncementId(ulong keyId, StoredEntry entry) =>
        (CacheText.ComputeDigest(FormattableString.Invariant($"{keyId} {entry.CreatedAt} {entry.ExpiresAt}")) << KindBits) | TimestampKind;

    private static ulong GetFailedWriteId(ulong keyId) => ~keyId | TimestampKind; // inverted, because a tag may have the key's name

    // A server that is joining asks the others, because its copy of the cache is still incomplete.
    private async ValueTask<ulong?> FindRecordAsync(ulong id) =>
        !IsKnownAbsent(id) && await cache.GetAsync(id, CancellationToken.None).ConfigureAwait(false) is { HasValue: true } record ? record.Value : null;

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

    private ulong AllocateGeneration() => (seed + Interlocked.Increment(ref _allocatedCount)) << 1; // the lowest bit is for MayHaveValue
}
