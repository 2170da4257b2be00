using Mosaik.Codecs.Json;
using Mosaik.Jobs.Protocol;

namespace Mosaik.Jobs.Driver;

/// <summary>Selects the jobs that an operator lists. A criterion that is null selects all jobs.</summary>
/// <param name="State">The state of the jobs.</param>
/// <param name="Group">The consumer group.</param>
/// <param name="Type">The name of the payload's derived type.</param>
/// <param name="Search">Text in the id, the last error or the payload.</param>
/// <param name="IsRetry">Whether an earlier attempt has failed.</param>
internal sealed record JobFilter(JobState State, string? Group, string? Type, string? Search, bool? IsRetry)
{
    private const int BatchSize = 256, MaxScannedJobs = 20_000, MaxSearchedBytes = 16 * 1024 * 1024;

    /// <summary>
    /// Returns the matching jobs after a continuation token. With <paramref name="limitsScan"/>, which protects a serving node, a page can be
    /// short or empty and still have a token. Payloads are examined outside the queue's lock.
    /// </summary>
    public JobPage ReadPage(JobDriver queue, JsonTranscoder payloads, int limit, string? token, bool limitsScan)
    {
        var search = Search is null ? null : new JsonSearch(Search);
        List<JobStatus> jobs = [];
        var (scannedJobs, searchedBytes, lastKey) = (0, 0L, default(JobQueries.SortKey));
        while (queue.Read(replica => JobQueries.ReadRows(replica, State, Group, BatchSize, token)) is { Count: > 0 } rows)
        {
            foreach (var (key, job) in rows)
            {
                if (jobs.Count == limit || (limitsScan && (scannedJobs++ == MaxScannedJobs || searchedBytes >= MaxSearchedBytes)))
                    return new JobPage([.. jobs], lastKey.Format());
                lastKey = key;
                if (IsRetry == !job.IsRetry || (Type is not null && !Type.Equals(payloads.ReadTypeName(job.Payload), StringComparison.OrdinalIgnoreCase)))
                    continue;
                searchedBytes += search is null ? 0 : job.Payload.Length + (job.LastError?.Length ?? 0);
                if (search is null || search.IsMatch(job.Id ?? "") || search.IsMatch(job.LastError ?? "")
                    || (!job.Payload.IsEmpty && search.IsMatch(payloads.ToJson(job.Payload.ToArray()) ?? "")))
                    jobs.Add(job);
            }

            token = lastKey.Format();
        }

        return new JobPage([.. jobs], null);
    }
}
