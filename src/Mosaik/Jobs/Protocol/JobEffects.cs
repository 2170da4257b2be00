namespace Mosaik.Jobs.Protocol;

/// <summary>What the driver of a <see cref="JobSessionCore"/> must do. The driver clears the lists.</summary>
internal sealed class JobEffects
{
    /// <summary>The attempts whose handler must start.</summary>
    public List<LocalAttempt> Started { get; } = [];

    /// <summary>The attempts whose handler must be canceled. An attempt is listed again if it is lost while its worker stops.</summary>
    public List<LocalAttempt> Canceled { get; } = [];

    /// <summary>The attempts whose settlement was accepted or ignored.</summary>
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
