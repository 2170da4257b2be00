using System.Diagnostics;
using System.Linq.Expressions;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>
/// A member of a keyed shared subscription or, without a key, a consumer. Both have the default options. A member reports its longest
/// delay as <see cref="MeasureResult.Seconds"/>.
/// </summary>
internal sealed class SharingMember<T>(NetworkOptions options, Expression<Func<T, object?>>? key) : PoolMember
{
    private Network _network = null!; // StartAsync sets it
    private Task? _receiving;
    private long _longestDelayTicks;

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        _network = await Network.StartAsync("bench", options);
        await _network.SyncWithAsync(EndpointAddress.Parse(start.Address));
        if (start.Variant != PoolPauseSide.Newcomer)
            _receiving = ReceiveAsync();
        return new NodeReady("", "");
    }

    public override async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        _receiving ??= ReceiveAsync();
        if (_receiving.IsFaulted)
            await _receiving;
        return await base.MeasureAsync(measure) with { Seconds = TimeSpan.FromTicks(Interlocked.Exchange(ref _longestDelayTicks, 0)).TotalSeconds };
    }

    public override ValueTask DisposeAsync() => _network.DisposeAsync();

    private async Task ReceiveAsync()
    {
        if (key is not null)
        {
            await _network.Streams.ProcessAsync<T>(HandleAsync, new() { Name = "pool", Key = key });
            return;
        }

        await using var consumer = _network.Streams.Consume<T>();
        await foreach (var _ in consumer)
            OnHandled();
    }

    private Task HandleAsync(StreamMessage<T> message, CancellationToken cancellationToken)
    {
        // All processes share the monotonic clock. The handlers of one member run one at a time.
        if (message.Value is KeyedMessage keyed)
            _longestDelayTicks = Math.Max(_longestDelayTicks, Stopwatch.GetElapsedTime(keyed.DueAt).Ticks);
        OnHandled();
        return Task.CompletedTask;
    }
}
