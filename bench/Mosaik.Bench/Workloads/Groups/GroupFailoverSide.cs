using System.Diagnostics;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>Measures Mosaik's failover (benchmarks R4 and R7): runs three member processes and kills the leader. A member with a disk restarts with its data.</summary>
internal sealed class GroupFailoverSide(string variant) : FailoverSide("mosaik")
{
    private readonly List<Member> _members = [];
    private readonly List<DiskFolder> _folders = [];
    private Member? _killed;

    public override async ValueTask StartAsync(RunPlan plan)
    {
        var group = ConsensusPlan.Parse(variant);
        var addresses = ClusterSide.FreeAddresses(group.Members);
        foreach (var address in addresses)
        {
            if (group.IsOnDisk)
                _folders.Add(new DiskFolder());
            var start = new NodeStart(address, string.Join(' ', addresses), 1, 0) { Variant = variant, DataDirectory = _folders.LastOrDefault()?.Path };
            _members.Add(new Member(Launch(), start));
        }

        await Task.WhenAll(_members.Select(static m => m.Node.StartAsync(m.Start)));
    }

    public override async ValueTask StopAsync()
    {
        await Task.WhenAll(_members.Select(static m => m.Node.DisposeAsync().AsTask()));
        _members.Clear();
        _folders.ForEach(static folder => folder.Dispose());
        _folders.Clear();
    }

    protected override async Task<TimeSpan> KillLeaderAsync()
    {
        var responses = await Task.WhenAll(_members.Select(static m => m.Node.MeasureAsync(GroupFailoverMember.IsLeaderRequest)));
        var leader = _members[Array.FindIndex(responses, static a => a.Operations > 0) is >= 0 and var i
            ? i
            : throw new InvalidDataException("there is no leader")];
        var survivors = _members.Where(m => m != leader).Select(static m => m.Node.MeasureAsync(GroupFailoverMember.WriteUntilFailoverRequest)).ToList();
        await Task.Delay(TimeSpan.FromMilliseconds(50)); // let the survivors start writing
        var killedAt = Stopwatch.GetTimestamp() / (double)Stopwatch.Frequency;
        Fail(leader.Node.Process);
        var commits = await Task.WhenAll(survivors);
        leader.Node.Kill();
        await leader.Node.DisposeAsync();
        _killed = leader;
        return TimeSpan.FromSeconds(commits.Min(static c => c.Seconds) - killedAt);
    }

    protected override async Task RestoreAsync()
    {
        var killed = _killed ?? throw new InvalidOperationException("no member was killed");
        var restarted = new Member(Launch(), killed.Start);
        _members[_members.IndexOf(killed)] = restarted;
        await restarted.Node.StartAsync(restarted.Start);
    }

    private static NodeProcess Launch() => NodeProcess.Launch("group-failover", core: null);

    private sealed record Member(NodeProcess Node, NodeStart Start);
}
