using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Rate limits signature verifications to 2,000 per second with a burst of 20,000, because attackers can create identities faster than a
/// node can verify them. When the limit is exceeded, catalog syncs are delayed and gossip messages are dropped. When few tokens remain,
/// each gossip neighbor is limited to a quarter of the rate, so that one flooding neighbor cannot starve the others.
/// </summary>
/// <remarks>This is a token bucket whose balance can go negative: a reservation always succeeds and returns a delay. Thread-safe.</remarks>
internal sealed class SignatureBudget
{
    public const int VerificationsPerSecond = 2_000;
    public const int BurstSize = 20_000;

    /// <summary>Below this balance, the per-neighbor limit applies.</summary>
    private const int LowWaterMark = BurstSize / 2;
    private const int NeighborRateDivisor = 4;
    private const int MaxNeighbors = 1_024;

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, Bucket> _neighborBuckets = [];
    private readonly Bucket _globalBucket = new(1);

    /// <summary>Reserves verifications. Returns how long the caller must wait before performing them.</summary>
    public TimeSpan Reserve(int count, TimeSpan now)
    {
        lock (_lock)
        {
            var globalTokens = _globalBucket.Refill(now) - count;
            _globalBucket.Tokens = globalTokens;
            return globalTokens >= 0 ? TimeSpan.Zero : TimeSpan.FromSeconds(-globalTokens / VerificationsPerSecond);
        }
    }

    /// <summary>Charges one verification for a neighbor's message. Returns false if the budget is exhausted.</summary>
    public bool TryAcquire(PeerId neighbor, TimeSpan now)
    {
        lock (_lock)
        {
            if (!_neighborBuckets.TryGetValue(neighbor, out var neighborBucket))
            {
                if (_neighborBuckets.Count >= MaxNeighbors)
                    _neighborBuckets.Clear(); // a node has only a few neighbors at a time, so most buckets are unused
                _neighborBuckets[neighbor] = neighborBucket = new Bucket(NeighborRateDivisor);
            }
            var neighborTokens = neighborBucket.Refill(now);
            var globalTokens = _globalBucket.Refill(now);
            if (globalTokens < 1 || (globalTokens < LowWaterMark && neighborTokens < 1))
                return false;
            neighborBucket.Tokens = Math.Max(0, neighborTokens - 1);
            _globalBucket.Tokens = globalTokens - 1;
            return true;
        }
    }

    /// <summary>A token bucket whose rate and burst size are the overall limits divided by <c>divisor</c>.</summary>
    private sealed class Bucket(int divisor)
    {
        private TimeSpan _refilledAt;

        public double Tokens { get; set; } = (double)BurstSize / divisor;

        public double Refill(TimeSpan now)
        {
            if (now > _refilledAt)
            {
                var tokens = Tokens + ((now - _refilledAt).TotalSeconds * VerificationsPerSecond / divisor);
                Tokens = Math.Min((double)BurstSize / divisor, tokens);
                _refilledAt = now;
            }
            return Tokens;
        }
    }
}
