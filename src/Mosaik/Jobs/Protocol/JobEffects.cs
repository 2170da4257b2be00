namespace Mosaik.Jobs.Protocol;

/// <summary>The actions that a <see cref="JobSessionCore"/> asks its driver to perform. The driver clears the lists afterwards.</summary>
internal sealed class JobEffects
{
    public List<LocalAttempt> Started { get; } = [];

    /// <summary>
    /// The attempts whose handler must be canceled. An attempt that was canceled because its worker is stopping is listed a second time if
    /// the lease on the job is then lost.
    /// </summary>
    public List<LocalAttempt> Canceled { get; } = [];

    /// <summary>The attempts whose reported result the queue has processed, by either accepting or ignoring it.</summary>
    public List<LocalAttempt> Settled { get; } = [];

    public List<JobRequest> Answered { get; } = [];

    public List<LocalWorker> Stopped { get; } = [];

    public void Clear()
    {
        Started.Clear();
        Canceled.Clear();
        Settled.Clear();
        Answered.Clear();
        Stopped.Clear();
    }
}
