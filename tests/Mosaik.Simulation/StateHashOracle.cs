using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Primitives;

namespace Mosaik.Simulation;

/// <summary>
/// Checks that members have equal state hashes if they follow the same leader and have applied the same entries. It reads the nodes between
/// the scheduler's steps, so it changes no run, and checks far more positions than the members' own rounds do.
/// </summary>
internal sealed class StateHashOracle(NodeWorld world)
{
    public const string Invariant = "STATE-HASH";

    private const int StepsBetweenChecks = 500;

    private readonly List<(string Name, Network Node)> _nodes = [];
    private readonly Dictionary<GroupId, (LogCursor Position, int MemberCount)> _lastChecked = [];
    private long _nextCheckAt;

    public void Add(string name, Network node) => _nodes.Add((name, node));

    /// <summary>Compares the members if a check is due, or if the run is over.</summary>
    public void Check(bool isOver)
    {
        if (world.Scheduler.Steps < _nextCheckAt && !isOver)
            return;
        _nextCheckAt = world.Scheduler.Steps + StepsBetweenChecks;
        _nodes.RemoveAll(static node => node.Node.Completion.IsCompleted);
        var members = _nodes.SelectMany(static node => node.Node.Groups.Drivers, static (node, driver) => (node.Name, Driver: driver))
            .Where(static member => member.Driver is { Loop.IsStopped: false, Status.Current.IsOnline: true, Member.Core.IsInSync: true });
        foreach (var peers in members.GroupBy(static member => GetPosition(member.Driver)).Where(static peers => peers.Count() > 1))
        {
            var position = (peers.Key.Committed, peers.Count());
            if (_lastChecked.GetValueOrDefault(peers.Key.Group) == position)
                continue;
            _lastChecked[peers.Key.Group] = position;
            var hashes = peers.Select(static member => (member.Name, Hash: ComputeHash(member.Driver))).Where(static member => member.Hash is not null).ToList();
            if (hashes.GroupBy(static member => member.Hash?.Scheme).Any(static scheme => scheme.DistinctBy(static member => member.Hash).Count() > 1))
                world.Fail(Invariant, $"{peers.Key.Group:N} at {peers.Key.Committed}: {string.Join(", ", hashes)}");
        }
    }

    private static (GroupId Group, UniqueId? History, UniqueId? Lineage, PeerId? Leader, Term Term, LogCursor Committed) GetPosition(GroupDriver driver)
    {
        var core = driver.Member.Core;
        return (driver.GroupId, driver.Status.Current.Core.History?.Id, core.BootstrapLineage, core.Leader, core.Term, core.Committed);
    }

    // The simulated plain nodes keep the bytes of values, unlike Rust nodes, so their groups can be compared too.
    private static StateHash? ComputeHash(GroupDriver driver)
    {
        using var hasher = driver.Member.Machine.CaptureState(hasHadRustPeer: false);
        return hasher is not null && hasher.TryFinish(long.MaxValue, out var hash) ? hash : null;
    }
}
