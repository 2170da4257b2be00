using System.Diagnostics;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>Benchmark R5: measures the longest write of a client on a separate node during a rolling restart of all members.</summary>
internal sealed class GroupRestartSide(string variant) : IWorkloadSide
{
    private static readonly TimeSpan RestartInterval = TimeSpan.FromMilliseconds(500);

    private readonly List<NodeProcess> _members = [];
    private string[] _addresses = [];
    private NodeProcess? _client;

    public string Name => "mosaik";

    public bool IsEncrypted => true;

    public async ValueTask StartAsync(RunPlan plan)
    {
        var members = ConsensusPlan.Parse(variant).Members;
        var addresses = ClusterSide.FreeAddresses(members + 1);
        _addresses = addresses[..members];
        foreach (var _ in _addresses)
            _members.Add(NodeProcess.Launch("group-rolling", core: null));
        await Task.WhenAll(_members.Select((m, i) => m.StartAsync(StartOf(_addresses[i]))));
        _client = NodeProcess.Launch("group-rolling-client", core: null);
        await _client.StartAsync(StartOf(addresses[members]));
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var client = _client!; // set by StartAsync
        await Task.Delay(plan.WarmUp);
        var before = await client.MeasureAsync(RollingMember.LatencyRequest);
        var start = Stopwatch.GetTimestamp();
        for (var i = 0; i < _members.Count; i++)
        {
            await _members[i].DisposeAsync();
            _members[i] = NodeProcess.Launch("group-rolling", core: null);
            await _members[i].StartAsync(StartOf(_addresses[i]));
            await Task.Delay(RestartInterval);
        }

        var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        var measured = await client.MeasureAsync(RollingMember.LatencyRequest);
        var latency = measured.Latency ?? throw new InvalidDataException("the client has written nothing");
        return new Sample(latency.Max / 1000, "ms", IsHigherBetter: false, measured.Operations, seconds)
        {
            Latency = latency,
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["longestMsBefore"] = (before.Latency?.Max ?? 0) / 1000,
                ["writesPerSecond"] = measured.Operations / seconds,
            },
        };
    }

    public async ValueTask StopAsync()
    {
        if (_client is not null)
            await _client.DisposeAsync();
        await Task.WhenAll(_members.Select(static m => m.DisposeAsync().AsTask()));
        _members.Clear();
    }

    private NodeStart StartOf(string address) => new(address, string.Join(' ', _addresses), 1, 0) { Variant = variant };
}
