namespace Mosaik.Jobs;

/// <summary>One page of the jobs in a work queue.</summary>
public sealed class JobPage
{
    internal JobPage(IReadOnlyList<JobStatus> jobs, string? continuationToken) => (Jobs, ContinuationToken) = (jobs, continuationToken);

    /// <summary>Gets the jobs, oldest first.</summary>
    public IReadOnlyList<JobStatus> Jobs { get; }

    /// <summary>Gets the token that requests the next page from any replica, or null if this page is the last.</summary>
    public string? ContinuationToken { get; }
}
