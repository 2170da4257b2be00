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
    public const int PerSecond = 2_000;
    public const int Burst = 20_000;

    /// <summary>Below this balance, the per-neighbor limit applies.</summary>
    private const int LowWaterMark = Burst / 2;
    private const int NeighborDivisor = 4;
    private const int MaxNeighbors = 1_024;

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, Bucket> _neighbors = [];
    private readonly Bucket _all = new(1);

    /// <summary>Reserves verifications. Returns how long the caller must wait before performing them.</summary>
    public TimeSpan Reserve(int count, TimeSpan now)
    {
        lock (_lock)
        {
            var available = _all.Refill(now) - count;
            _all.Available = available;
            return available >= 0 ? TimeSpan.Zero : TimeSpan.FromSeconds(-available / PerSecond);
        }
    }

    /// <summary>Charges one verification for a neighbor's message. Returns false if the budget is exhausted.</summary>
    public bool TryAcquire(PeerId neighbor, TimeSpan now)
    {
        lock (_lock)
        {
            if (!_neighbors.TryGetValue(neighbor, out var share))
            {
                if (_neighbors.Count >= MaxNeighbors)
                    _neighbors.Clear(); // a node has only a few neighbors at a time, so most buckets are unused
                _neighbors[neighbor] = share = new Bucket(NeighborDivisor);
            }
            var left = share.Refill(now);
            var available = _all.Refill(now);
            if (available < 1 || (available < LowWaterMark && left < 1))
                return false;
            share.Available = Math.Max(0, left - 1);
            _all.Available = available - 1;
            return true;
        }
    }

    /// <summary>A token bucket whose rate and burst size are the overall limits divided by <c>divisor</c>.</summary>
    private sealed class Bucket(int divisor)
    {
        private TimeSpan _updated;

        public double Available { get; set; } = (double)Burst / divisor;

        public double Refill(TimeSpan now)
        {
            if (now > _updated)
            {
                var refilled = Available + ((now - _updated).TotalSeconds * PerSecond / divisor);
                Available = Math.Min((double)Burst / divisor, refilled);
                _updated = now;
            }
            return Available;
        }
    }
}
