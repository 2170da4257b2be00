using System.Diagnostics;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Bench.Workloads.Streams;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>A member of a keyed shared subscription with the default options. It reports its longest delay as <see cref="MeasureResult.Seconds"/>.</summary>
internal sealed class SharingMember : PoolMember
{
    /// <summary>The <see cref="NodeStart.Variant"/> of a node that becomes a member only at its first measurement.</summary>
    public const string Newcomer = "newcomer";

    private Network _network = null!; // StartAsync sets it
    private Task? _processing;
    private long _longestDelayTicks;

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        _network = await StreamConsumers.StartNodeAsync();
        await _network.SyncWithAsync(EndpointAddress.Parse(start.Address));
        if (start.Variant != Newcomer)
            Join();
        return new NodeReady("", "");
    }

    public override async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        Join();
        return await base.MeasureAsync(measure) with { Seconds = TimeSpan.FromTicks(Interlocked.Exchange(ref _longestDelayTicks, 0)).TotalSeconds };
    }

    public override ValueTask DisposeAsync() => _network.DisposeAsync();

    private void Join() => _processing ??= _network.Streams.ProcessAsync<KeyedMessage>(HandleAsync, new() { Name = "pool", Key = m => m.Key });

    private Task HandleAsync(StreamMessage<KeyedMessage> message, CancellationToken cancellationToken)
    {
        // All processes share the monotonic clock. The handlers of one member run one at a time.
        if (message.Value.DueAt != 0)
            _longestDelayTicks = Math.Max(_longestDelayTicks, Stopwatch.GetElapsedTime(message.Value.DueAt).Ticks);
        OnHandled();
        return Task.CompletedTask;
    }
}
