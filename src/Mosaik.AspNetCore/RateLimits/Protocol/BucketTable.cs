using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Services.Protocol;
using PolyType;

namespace Mosaik.AspNetCore.RateLimits.Protocol;

/// <summary>A hash of a limit and a partition key, so that a client-chosen key has a fixed size.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct BucketKey(ulong High, ulong Low);

/// <summary>
/// The state machine's command, which takes permits from a bucket. It includes the limit, so that servers need no shared list of limits.
/// </summary>
[GenerateShape]
[StructLayout(LayoutKind.Auto)]
internal readonly partial record struct Take(BucketKey Key, Limit Limit, int Permits);

/// <summary>A chunk of a snapshot of the table.</summary>
[GenerateShape]
internal sealed partial record SavedBuckets(KeyValuePair<BucketKey, Bucket>[] Buckets);

/// <summary>
/// The replicated state machine of all rate limits. A bucket holds the permits of one limit and key, and is full again at its refill time
/// (<see cref="Bucket.End"/>). Only buckets that are not full are stored, and a query returns their count.
/// </summary>
/// <param name="capacity">The maximum number of buckets. When the table is full, the bucket that would refill first is evicted.</param>
[WireName("mosaik::rate_limits")]
internal sealed class BucketTable(int capacity = BucketTable.DefaultCapacity)
    : IStateMachine<Take, Unit, int, Decision>, IBuiltInMachine<Take>, ISnapshotable, IFeatureLevels<Take>
{
    public const int DefaultCapacity = 250_000;

    private const int BucketsPerChunk = 2048;

    private readonly Dictionary<BucketKey, Bucket> _buckets = [];

    // Contains each bucket once, ordered by the refill time (End) that the bucket had when it was queued. A refill time can only increase,
    // so outdated items are requeued when they reach the head. An up-to-date head item is the bucket that refills first.
    // The key breaks ties, so that all replicas evict the same bucket.
    private readonly PriorityQueue<BucketKey, (long End, ulong High, ulong Low)> _refillTimes = new();

    public static DataType Type { get; } = new("rate-limits") { UsesLeaderTimestamps = true };

    public static GroupKey Key { get; } = GroupKey.FromName(UniqueId.From("mosaik.net/rate-limits"));

    public UniqueId Signature { get; } = UniqueId.From("mosaik.net/rate-limits/1");

    public int MaxFeatureLevel => 1;

    public IStateSync StateSync { get; } = new SnapshotSync(typeof(BucketTable)) { RetainedCommands = 20_000 };

    public long? StateBytes => null; // the capacity bounds the table, and a quota must not make requests fail

    public RestoreRule? RestoreRule => null; // the table issues no numbers

    public bool IsHousekeeping(ReadOnlySpan<byte> command) => false;

    public bool IsKeepAlive(ReadOnlySpan<byte> command, IDatumCodec<Take> codec) => false;

    /// <summary>Rate limits favor availability and speed, regardless of the node's defaults.</summary>
    public static GroupOptions GetGroupOptions(GroupOptions settings, Func<GroupOptions, GroupOptions>? configure)
    {
        var options = settings with { Safety = Safety.Available, IsStored = settings.IsStored ?? false };
        return Type.CreateGroupOptions(Type.Name, configure?.Invoke(options) ?? options, settings.Safety);
    }

    public Decision Apply(Take command, in ApplyContext context)
    {
        var now = context.Time.UtcTicks;
        if (!command.Limit.CanEverGrant(command.Permits))
            return new Decision(default, now, Limit.MaxPeriod); // invalid request; limiters validate before sending
        while (_refillTimes.TryPeek(out _, out var head) && head.End <= now)
            EvictFirstOrRequeue();
        var exists = _buckets.TryGetValue(command.Key, out var bucket);
        var decision = command.Limit.Acquire(bucket, command.Permits, now);
        // There is nothing to store if the bucket is still full or the request was denied.
        if (decision.Bucket.End <= now || decision.Wait > 0)
            return decision;
        if (!exists)
        {
            while (_buckets.Count >= capacity)
                EvictFirstOrRequeue();
            Enqueue(command.Key, decision.Bucket.End);
        }

        _buckets[command.Key] = decision.Bucket;
        return decision;
    }

    public int Query(Unit query) => _buckets.Count;

    public IEnumerable<ReadOnlyMemory<byte>> Save() => _buckets.ToArray()
        .OrderBy(static bucket => (bucket.Key.High, bucket.Key.Low))
        .Chunk(BucketsPerChunk)
        .Select(static buckets => (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(new SavedBuckets(buckets)));

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _buckets.Clear();
        _refillTimes.Clear();
        foreach (var (key, bucket) in pieces.SelectMany(static chunk => PostcardSerializer.Default.Decode<SavedBuckets>(chunk.Span, PostcardForm.Canonical).Buckets))
        {
            _buckets.Add(key, bucket);
            Enqueue(key, bucket.End);
        }
    }

    private void Enqueue(BucketKey key, long refillAt) => _refillTimes.Enqueue(key, (refillAt, key.High, key.Low));

    private void EvictFirstOrRequeue()
    {
        _refillTimes.TryDequeue(out var key, out var queuedPriority);
        var refillAt = _buckets[key].End;
        if (refillAt > queuedPriority.End)
            Enqueue(key, refillAt);
        else
            _buckets.Remove(key);
    }
}
