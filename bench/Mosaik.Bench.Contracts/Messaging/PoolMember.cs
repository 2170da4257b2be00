namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>One of several processes that share a stream's messages (benchmarks S8 and S9). A measurement returns what has happened since the previous one.</summary>
public abstract class PoolMember : INodeRole
{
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
