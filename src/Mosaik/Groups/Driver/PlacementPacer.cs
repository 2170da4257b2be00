using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Limits a node to about ten placement moves per second, so that many groups do not hold their elections at once. Thread-safe.</summary>
internal sealed class PlacementPacer
{
    private static readonly TimeSpan MoveCost = TimeSpan.FromMilliseconds(100), MaxDebt = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private TimeSpan _paidAt;

    public bool MayMove(TimeSpan now)
    {
        lock (_lock)
            return _paidAt - now < MaxDebt;
    }

    public void OnMoved(TimeSpan now)
    {
        lock (_lock)
            _paidAt = TimeMath.Max(_paidAt, now) + MoveCost;
    }
}
