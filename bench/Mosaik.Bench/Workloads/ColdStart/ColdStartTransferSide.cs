using System.Diagnostics;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.Transport;
using Mosaik.Quic;

namespace Mosaik.Bench.Workloads.ColdStart;

/// <summary>Benchmark Q6: measures the throughput of one QUIC stream between new processes, without a warm-up.</summary>
internal sealed class ColdStartTransferSide : IWorkloadSide
{
    private readonly List<NodeProcess> _nodes = [];

    public string Name => "mosaik";

    public bool IsEncrypted => true;

    public async ValueTask StartAsync(RunPlan plan)
    {
        var start = new NodeStart("", "", 1, 64 * 1024);
        _nodes.Add(NodeProcess.Launch("quic-fresh-sink", core: null));
        var ready = await _nodes[0].StartAsync(start);
        _nodes.Add(NodeProcess.Launch("quic-source", core: null));
        await _nodes[1].StartAsync(start with { Address = ready.Address, Key = ready.Key });
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var measured = await _nodes[0].MeasureAsync(new MeasureRequest(0, plan.Window.TotalSeconds, 0));
        return new Sample(measured.Operations / measured.Seconds / 1e6, "MB/s", IsHigherBetter: true, measured.Operations, measured.Seconds);
    }

    public async ValueTask StopAsync()
    {
        await Task.WhenAll(_nodes.Select(static n => n.DisposeAsync().AsTask()));
        _nodes.Clear();
    }
}

/// <summary>Measures how long the first <see cref="Mebibytes"/> MiB of a stream take to arrive.</summary>
internal sealed class ColdStartSink : QuicRole
{
    public const int Mebibytes = 300;

    private Task<MeasureResult> _read = Task.FromResult(MeasureResult.Empty);

    protected override Task StartLoopsAsync(NodeStart start)
    {
        Loops.Add(_read = ReadAsync());
        return Task.CompletedTask;
    }

    protected override Task<MeasureResult> MeasureWindowAsync(MeasureRequest measure) => _read;

    private async Task<MeasureResult> ReadAsync()
    {
        var connection = await Endpoint!.AcceptAsync(Stopping); // set by StartAsync
        var stream = await connection.AcceptStreamAsync(QuicStreamDirection.Unidirectional, Stopping);
        var (buffer, bytes, start) = (new byte[256 * 1024], 0L, Stopwatch.GetTimestamp());
        while (bytes < (long)Mebibytes << 20 && await stream.ReadAsync(buffer, Stopping) is > 0 and var read)
            bytes += read;
        return new MeasureResult(bytes, Stopwatch.GetElapsedTime(start).TotalSeconds, new Resources(), null);
    }
}
