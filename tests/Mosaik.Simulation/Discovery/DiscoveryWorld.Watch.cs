using System.Globalization;
using Mosaik.Testing;

namespace Mosaik.Simulation.Discovery;

// Continuous checks. Some apply at all times, others only in fault-free phases.
internal sealed partial class DiscoveryWorld
{
    private const int MaxMessagesPerSecond = 500;

    private static readonly TimeSpan WatchInterval = TimeSpan.FromSeconds(1);

    // A dead neighbor is noticed when its connection times out, at the latest.
    private static readonly TimeSpan DeadNeighborBound = InMemoryTransportNetwork.IdleTimeout + TimeSpan.FromSeconds(5);

    // After this time, an interrupted connection has either recovered or timed out on both sides.
    private static readonly TimeSpan ConnectionSettleTime = InMemoryTransportNetwork.IdleTimeout + TimeSpan.FromSeconds(10);

    // A peer learns within a few round trips that it was added or removed as a neighbor. Rarely the messages cross, and the correction
    // waits for the next shuffle.
    private static readonly TimeSpan OneSidedBound = TimeSpan.FromSeconds(3);
    private const int MaxOneSided = 4;

    private readonly Dictionary<(int Node, int Other), TimeSpan> _oneSidedSince = [];
    private TimeSpan? _quietSince;
    private long _watchedMessages = long.MaxValue; // disables the check until WatchAsync starts
    private int _oneSided;
    private bool _hadFaults;
    private bool _isOver;

    private async Task WatchAsync()
    {
        while (!_isOver)
        {
            _watchedMessages = _transports.SentMessages;
            CheckDeadNeighbors();
            if (!_plan.IsMixed)
                CheckNeighborSymmetry();
            await Task.Delay(WatchInterval, Scheduler.TimeProvider).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Detects message storms. Runs after every step, because a storm may starve the timed checks. Skipped during the final shutdown, when
    /// all nodes leave together and the counter is no longer reset, and in mixed networks, where plain nodes retry a rejected request
    /// immediately.
    /// </summary>
    private void WatchTraffic()
    {
        if (!_isOver && !_plan.IsMixed && _transports.SentMessages - _watchedMessages > MaxMessagesPerSecond * _nodes.Count)
            _facts.Fail("RE-3", $"{MaxMessagesPerSecond} messages per node within a second; {_plan}");
    }

    /// <summary>Checks that no node keeps a stopped node as a neighbor.</summary>
    private void CheckDeadNeighbors()
    {
        foreach (var dead in _nodes)
        {
            if (dead.ShouldRun || dead.StoppedAt is not { } ended || Scheduler.Now - ended < DeadNeighborBound)
                continue;
            if (Running.FirstOrDefault(node => node.Process!.Discovery.Driver.Neighbors.Contains(dead.Id)) is { } node) // has a process
                _facts.Fail("GO-3", $"n{node.Index} takes n{dead.Index} for its neighbor, which ended at t={ended.TotalSeconds:f1}s; {_plan}");
        }
    }

    /// <summary>Checks that, without faults, neighbor relations are symmetric except for brief moments.</summary>
    private void CheckNeighborSymmetry()
    {
        if (_quietSince is not { } since || Scheduler.Now - since < (_hadFaults ? ConnectionSettleTime : TimeSpan.Zero))
        {
            _oneSidedSince.Clear();
            return;
        }
        var oneSided = OneSided().Where(static pair => pair.Other.Process is not null)
            .Select(static pair => (pair.Node.Index, pair.Other.Index)).ToHashSet();
        foreach (var repaired in _oneSidedSince.Keys.Where(pair => !oneSided.Contains(pair)).ToList())
            _oneSidedSince.Remove(repaired);
        foreach (var pair in oneSided)
        {
            if (_oneSidedSince.TryAdd(pair, Scheduler.Now) || Scheduler.Now - _oneSidedSince[pair] < OneSidedBound)
                continue;
            _oneSidedSince[pair] = TimeSpan.MaxValue; // counted
            if (++_oneSided <= MaxOneSided)
                continue;
            _facts.Fail("GO-3", string.Create(
                CultureInfo.InvariantCulture,
                $"n{pair.Item1} is the {_oneSided}th that takes somebody for its neighbor, n{pair.Item2}, who does not, "
                + $"for {OneSidedBound.TotalSeconds} s; {_plan}"));
        }
    }

    private IEnumerable<SimulatedNode> Running => _nodes.Where(static node => node.ShouldRun && node.Process is not null);
}
