using System.Diagnostics;
using System.Text.Json;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Web;

/// <summary>One process of benchmark U1. A node with callers sends the request, one call at a time per caller. A node without callers echoes.</summary>
internal abstract class EchoNode<T>(T request) : INodeRole
{
    private Func<T, ValueTask<T>>? _call;
    private int _callers;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        _callers = start.Concurrency;
        if (_callers == 0)
            return await ServeAsync(start);
        _call = await ConnectAsync(start);
        RequireEqual(await _call(request));
        return new NodeReady("", "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var (meter, latencies, start, window) = (new ResourceMeter(), new Latencies(), Stopwatch.GetTimestamp(), TimeSpan.FromSeconds(measure.WindowSeconds));
        await (_call is { } call ? Task.WhenAll(Enumerable.Range(0, _callers).Select(_ => Task.Run(() => CallAsync(call)))) : Task.Delay(window));
        var summary = latencies.Summary();
        return new MeasureResult(summary.Samples, Stopwatch.GetElapsedTime(start).TotalSeconds, meter.Stop(), summary);

        async Task CallAsync(Func<T, ValueTask<T>> echo)
        {
            var reply = request;
            for (var now = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start, now) < window; now = Stopwatch.GetTimestamp())
            {
                reply = await echo(request);
                latencies.Record(now);
            }

            RequireEqual(reply); // comparing every reply would cost as much as the call
        }
    }

    public abstract ValueTask DisposeAsync();

    protected abstract Task<NodeReady> ServeAsync(NodeStart start);

    protected abstract Task<Func<T, ValueTask<T>>> ConnectAsync(NodeStart server);

    private void RequireEqual(T reply)
    {
        if (JsonSerializer.Serialize(reply) != JsonSerializer.Serialize(request))
            throw new InvalidDataException("The reply differs from the request.");
    }
}
