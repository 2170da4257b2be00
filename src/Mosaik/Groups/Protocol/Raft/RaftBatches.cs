namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Collects <see cref="RaftEffects"/> until the driver carries them out. That takes several steps while the term or vote is not durable.
/// </summary>
/// <remarks>Only the core's loop uses it.</remarks>
internal sealed class RaftBatches
{
    private readonly Stack<RaftEffects> _free = new();

    /// <summary>The batch that collects the effects of the current step.</summary>
    public RaftEffects Current { get; private set; } = new();

    /// <summary>Ends a step, and returns its effects together with the status at its end.</summary>
    public RaftEffects Complete(in RaftStatus status)
    {
        var batch = Current;
        batch.Status = status;
        Current = _free.TryPop(out var next) ? next : new RaftEffects();
        return batch;
    }

    /// <summary>Returns a batch to the pool after its effects have been carried out.</summary>
    public void Return(RaftEffects batch)
    {
        batch.Clear();
        _free.Push(batch);
    }
}
