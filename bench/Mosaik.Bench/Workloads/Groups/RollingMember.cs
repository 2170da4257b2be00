using System.Diagnostics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Groups;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>
/// A node in benchmark R5 (rolling restart): either a member that is restarted, or a non-voting client that writes continuously.
/// </summary>
internal sealed class RollingMember(bool isClient) : INodeRole
{
    /// <summary>Requests the client's latencies since the previous request.</summary>
    public static readonly MeasureRequest LatencyRequest = new(0, 1, 0);

    private const int Writers = 16;
    private const int CommandSize = 63;

    private readonly CancellationTokenSource _stop = new();
    private readonly Latencies _latencies = new();
    private readonly byte[] _command = new byte[CommandSize];
    private BenchGroup? _member;
    private Task _writing = Task.CompletedTask;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        IPEndPoint[] members = [.. start.Key.Split(' ').Select(IPEndPoint.Parse)];
        _member = await BenchGroup.StartAsync(IPEndPoint.Parse(start.Address), members, ConsensusPlan.Parse(start.Variant));
        if (isClient)
            _writing = Task.WhenAll(Enumerable.Range(0, Writers).Select(_ => WriteAsync(_member.Group)));
        return new NodeReady(start.Address, "");
    }

    public Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var latency = _latencies.Summary();
        _latencies.Reset();
        return Task.FromResult(new MeasureResult(latency.Samples, 1, new Resources(), latency));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _writing;
        if (_member is not null)
            await _member.DisposeAsync();
        _stop.Dispose();
    }

    /// <summary>Executes commands one at a time. Each latency includes all retries until the commit.</summary>
    private async Task WriteAsync(Group<byte[], Unit, long> group)
    {
        while (!_stop.IsCancellationRequested)
        {
            var start = Stopwatch.GetTimestamp();
            while (!await TryWriteAsync(group) && !_stop.IsCancellationRequested)
                await WaitForLeaderAsync(group);
            _latencies.Record(start);
        }
    }

    /// <summary>Waits as the documentation recommends. A busy retry loop would take CPU time from the election.</summary>
    private async Task WaitForLeaderAsync(Group<byte[], Unit, long> group) =>
        await group.When.Online().WaitAsync(_stop.Token).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task<bool> TryWriteAsync(Group<byte[], Unit, long> group)
    {
        try
        {
            await group.ExecuteAsync(_command);
            return true;
        }
        catch (GroupOfflineException)
        {
            return false;
        }
    }
}
