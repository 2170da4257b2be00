using System.Diagnostics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Groups;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>A Mosaik group member in the failover benchmarks (R4 and R7). It serves the two requests below.</summary>
internal sealed class GroupFailoverMember : INodeRole
{
    /// <summary>
    /// Asks whether this member is the leader. The response is sent once the group has all its voters, and has 1 operation for yes.
    /// </summary>
    public static readonly MeasureRequest IsLeaderRequest = new(0, 1, 1);

    /// <summary>
    /// Requests writes until one commits under a new leader. The response's seconds are the machine-wide stopwatch time of that commit.
    /// </summary>
    public static readonly MeasureRequest WriteUntilFailoverRequest = new(0, 1, 2);

    private const int CommandSize = 63;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(1);

    private readonly byte[] _command = new byte[CommandSize];
    private BenchGroup? _member;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        IPEndPoint[] all = [.. start.Key.Split(' ').Select(IPEndPoint.Parse)];
        _member = await BenchGroup.StartAsync(IPEndPoint.Parse(start.Address), all, ConsensusPlan.Parse(start.Variant), start.DataDirectory);
        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var group = _member!.Group; // set by StartAsync
        if (measure == WriteUntilFailoverRequest)
            return new MeasureResult(1, await NextCommitAsync(group), new Resources(), null);
        await group.When.RosterComplete();
        return new MeasureResult(group.IsLeader ? 1 : 0, 1, new Resources(), null);
    }

    public ValueTask DisposeAsync() => _member?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task<double> NextCommitAsync(Group<byte[], Unit, long> group)
    {
        var before = group.Leader;
        while (true)
        {
            try
            {
                await group.ExecuteAsync(_command);
                if (group.Leader is { } leader && leader != before)
                    return Stopwatch.GetTimestamp() / (double)Stopwatch.Frequency;
            }
            catch (GroupOfflineException)
            {
                await Task.Delay(RetryDelay);
            }
        }
    }
}
