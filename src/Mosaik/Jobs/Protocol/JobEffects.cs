namespace Mosaik.Jobs.Protocol;

/// <summary>The actions that a <see cref="JobSessionCore"/> asks its driver to perform. The driver clears the lists afterwards.</summary>
internal sealed class JobEffects
{
    public List<LocalAttempt> AttemptsToStart { get; } = [];

    /// <summary>
    /// The attempts whose handler must be canceled. An attempt that was canceled because its worker is stopping is listed a second time if
    /// the lease on the job is then lost.
    /// </summary>
    public List<LocalAttempt> AttemptsToCancel { get; } = [];

    /// <summary>The attempts whose reported result the queue has processed, by either accepting or ignoring it.</summary>
    public List<LocalAttempt> SettledAttempts { get; } = [];

    public List<JobRequest> CompletedRequests { get; } = [];

    public List<LocalWorker> StoppedWorkers { get; } = [];

    public void Clear()
    {
        AttemptsToStart.Clear();
        AttemptsToCancel.Clear();
        SettledAttempts.Clear();
        CompletedRequests.Clear();
        StoppedWorkers.Clear();
    }
}
