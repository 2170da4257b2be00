namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Pools the batches of <see cref="RaftEffects"/> that the Raft core produces for its driver. A batch usually covers one iteration of the
/// event loop, but spans several while the driver waits for the term or vote to become durable.
/// </summary>
/// <remarks>Only the group's event loop uses this class.</remarks>
internal sealed class RaftEffectsPool
{
    private readonly Stack<RaftEffects> _pool = new();

    /// <summary>The batch that is currently collecting effects.</summary>
    public RaftEffects Current { get; private set; } = new();

    /// <summary>Returns the current batch with the given status attached, and starts a new batch.</summary>
    public RaftEffects Complete(in RaftStatus status)
    {
        var batch = Current;
        batch.Status = status;
        Current = _pool.TryPop(out var next) ? next : new RaftEffects();
        return batch;
    }

    /// <summary>Returns a batch to the pool after its effects have been carried out.</summary>
    public void Return(RaftEffects batch)
    {
        batch.Clear();
        _pool.Push(batch);
    }
}
