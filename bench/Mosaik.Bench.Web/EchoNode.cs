using System.Diagnostics;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Web;

/// <summary>One process of benchmark U1. A node with callers sends 64 bytes, one call at a time per caller. A node without callers echoes.</summary>
internal abstract class EchoNode : INodeRole
{
    private readonly byte[] _request = [.. Enumerable.Range(0, 64).Select(static i => (byte)i)];
    private Func<byte[], ValueTask<byte[]>>? _call;
    private int _callers;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        _callers = start.Concurrency;
        if (_callers == 0)
            return await ServeAsync(start);
        _call = await ConnectAsync(start);
        await _call(_request);
        return new NodeReady("", "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var (meter, latencies, start, window) = (new ResourceMeter(), new Latencies(), Stopwatch.GetTimestamp(), TimeSpan.FromSeconds(measure.WindowSeconds));
        await (_call is { } call ? Task.WhenAll(Enumerable.Range(0, _callers).Select(_ => Task.Run(() => CallAsync(call)))) : Task.Delay(window));
        var summary = latencies.Summary();
        return new MeasureResult(summary.Samples, Stopwatch.GetElapsedTime(start).TotalSeconds, meter.Stop(), summary);

        async Task CallAsync(Func<byte[], ValueTask<byte[]>> echo)
        {
            for (var now = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start, now) < window; now = Stopwatch.GetTimestamp())
            {
                var reply = await echo(_request);
                if (!reply.AsSpan().SequenceEqual(_request))
                    throw new InvalidDataException("The reply differs from the request.");
                latencies.Record(now);
            }
        }
    }

    public abstract ValueTask DisposeAsync();

    protected abstract Task<NodeReady> ServeAsync(NodeStart start);

    protected abstract Task<Func<byte[], ValueTask<byte[]>>> ConnectAsync(NodeStart server);
}
