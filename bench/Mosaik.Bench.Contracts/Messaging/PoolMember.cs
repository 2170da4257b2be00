namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>A process that receives a stream's messages, or its share of them (benchmarks S1, S8 and S9). A measurement returns what has happened since the previous one.</summary>
public abstract class PoolMember : INodeRole
{
    /// <summary>The <see cref="MeasureRequest.Variant"/> that asks the producer for a fixed rate instead of the maximum rate.</summary>
    public const string Paced = "paced";

    private ResourceMeter _meter = new();
    private long _handled;

    public abstract Task<NodeReady> StartAsync(NodeStart start);

    public virtual Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var resources = _meter.Stop();
        _meter = new ResourceMeter();
        return Task.FromResult(new MeasureResult(Interlocked.Exchange(ref _handled, 0), 0, resources, null));
    }

    public abstract ValueTask DisposeAsync();

    protected void OnHandled() => Interlocked.Increment(ref _handled);
}
