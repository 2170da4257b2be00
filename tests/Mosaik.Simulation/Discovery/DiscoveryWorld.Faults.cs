using System.Net;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Simulation.Discovery;

// Fault injection and recovery.
internal sealed partial class DiscoveryWorld
{
    // DI-1 allows 60 s. A long partition gets one more full backoff, because the sides may then know each other only as bootstrap peers.
    private static readonly TimeSpan ShortPartitionRecovery = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan LongPartitionRecovery = TimeSpan.FromSeconds(60 + 72);

    private readonly List<DiscoveryFault.Cut> _cuts = [];
    private readonly Dictionary<DiscoveryFault, DiscoveryFault.Cut> _lostDepartures = new(ReferenceEqualityComparer.Instance);
    private readonly List<LinkConditions> _badLinks = [];

    private TimeSpan RecoveryBound => _plan.Faults.Exists(fault => fault is DiscoveryFault.Cut && fault.Duration > TimeSpan.FromSeconds(20))
        ? LongPartitionRecovery
        : ShortPartitionRecovery;

    private async Task InjectFaultsAsync()
    {
        var begin = Scheduler.Now;
        var steps = new List<(TimeSpan At, int Order, Action Do)>();
        foreach (var fault in _plan.Faults)
        {
            steps.Add((fault.At, steps.Count, () => Begin(fault)));
            steps.Add((fault.At + fault.Duration, steps.Count, () => End(fault)));
        }
        foreach ((var at, _, var step) in steps.OrderBy(static s => s.At).ThenBy(static s => s.Order))
        {
            await DelayAsync(begin + at - Scheduler.Now).ConfigureAwait(false);
            step();
        }
    }

    private void Begin(DiscoveryFault fault)
    {
        if (Log.IsLogging)
            Log.Line($"begin {Describe(fault)}");
        switch (fault)
        {
            case DiscoveryFault.BadLinks bad:
                Log.Faults.Count(FaultKind.Loss);
                _badLinks.Add(bad.Conditions);
                ApplyConditions();
                break;
            case DiscoveryFault.Cut cut:
                Log.Faults.Count(cut.IsOneWay ? FaultKind.OneWay : FaultKind.Partition);
                _cuts.Add(cut);
                ApplyCuts();
                break;
            case DiscoveryFault.Crash crash when _nodes[crash.Node].ShouldRun:
                Log.Faults.Count(FaultKind.Crash);
                Kill(_nodes[crash.Node]);
                break;
            case DiscoveryFault.Leave leave when _nodes[leave.Node].ShouldRun:
                Log.Faults.Count(FaultKind.Leave);
                Stop(_nodes[leave.Node]);
                break;
            case DiscoveryFault.LostDeparture lost when _nodes[lost.Node].ShouldRun:
                Log.Faults.Count(FaultKind.LostDeparture);
                _lostDepartures[lost] = CutOf(lost);
                _cuts.Add(_lostDepartures[lost]);
                ApplyCuts();
                Stop(_nodes[lost.Node]);
                break;
            case DiscoveryFault.Join join when !_nodes[join.Node].ShouldRun:
                Log.Faults.Count(FaultKind.Join);
                _tasks.Add(StartAsync(_nodes[join.Node]));
                break;
            case DiscoveryFault.ChangeTags change:
                Log.Faults.Count(FaultKind.Change);
                _nodes[change.Node].Process?.Discovery.AddTags(Tag.From(change.Tag));
                break;
            // The clock may move back to before a departed run of this node. Peers then treat the node as departed until it starts a new
            // run with the correct time.
            case DiscoveryFault.WrongClock wrong when _nodes[wrong.Node].ShouldRun:
                Log.Faults.Count(FaultKind.WrongClock);
                Kill(_nodes[wrong.Node]);
                _nodes[wrong.Node].Clock.WallOffset += wrong.Ahead;
                _tasks.Add(StartAsync(_nodes[wrong.Node]));
                break;
            case DiscoveryFault.HastyClock hasty when _nodes[hasty.Node].ShouldRun:
                Log.Faults.Count(FaultKind.WrongClock);
                Kill(_nodes[hasty.Node]);
                _nodes[hasty.Node].Clock.WallOffset += hasty.Ahead;
                _tasks.Add(StartAsync(_nodes[hasty.Node]));
                break;
        }
    }

    private void End(DiscoveryFault fault)
    {
        if (Log.IsLogging && fault.Duration > TimeSpan.Zero)
            Log.Line($"end {Describe(fault)}");
        switch (fault)
        {
            case DiscoveryFault.BadLinks bad:
                _badLinks.Remove(bad.Conditions);
                ApplyConditions();
                break;
            case DiscoveryFault.Cut cut:
                _cuts.Remove(cut);
                ApplyCuts();
                break;
            case DiscoveryFault.Crash { IsForGood: false } crash:
                Restart(_nodes[crash.Node]);
                break;
            case DiscoveryFault.Leave { IsForGood: false } leave:
                Restart(_nodes[leave.Node]);
                break;
            case DiscoveryFault.LostDeparture lost when _lostDepartures.Remove(lost, out var cut):
                _cuts.Remove(cut);
                ApplyCuts();
                break;
            case DiscoveryFault.HastyClock hasty:
                _nodes[hasty.Node].Clock.WallOffset = _plan.Clocks[hasty.Node].Offset;
                if (!_nodes[hasty.Node].ShouldRun)
                    break;
                Kill(_nodes[hasty.Node]);
                Restart(_nodes[hasty.Node]);
                break;
            case DiscoveryFault.WrongClock wrong:
                _nodes[wrong.Node].Clock.WallOffset = _plan.Clocks[wrong.Node].Offset;
                break;
        }
    }

    private void Restart(SimulatedNode node)
    {
        if (node.ShouldRun)
            return;
        Log.Faults.Count(FaultKind.Restart);
        _tasks.Add(StartAsync(node));
    }

    private static DiscoveryFault.Cut CutOf(DiscoveryFault.LostDeparture lost) =>
        new(lost.At, lost.Duration, [lost.Node], lost.Deaf, IsOneWay: false);

    private void ApplyConditions() => _transports.Links.Default = _badLinks.Count > 0 ? _badLinks[^1] : _plan.CleanLink;

    private void ApplyCuts()
    {
        _transports.Links.Heal();
        foreach (var cut in _cuts)
        {
            IPAddress[] left = [.. cut.Left.Select(Address)], right = [.. cut.Right.Select(Address)];
            if (!cut.IsOneWay)
            {
                _transports.Links.Partition(left, right);
                continue;
            }
            foreach (var from in left)
            {
                foreach (var to in right)
                    _transports.Links.Block(from, to);
            }
        }

        IPAddress Address(int node) => _nodes[node].EndPoint.Address;
    }

    private static string Describe(DiscoveryFault fault) => fault switch
    {
        DiscoveryFault.Cut cut =>
            $"cut{(cut.IsOneWay ? " one way" : "")} [{string.Join(' ', cut.Left)}] from [{string.Join(' ', cut.Right)}] for {cut.Duration}",
        DiscoveryFault.LostDeparture lost => $"departure of n{lost.Node} lost on [{string.Join(' ', lost.Deaf)}] for {lost.Duration}",
        _ => fault.ToString(),
    };
}
