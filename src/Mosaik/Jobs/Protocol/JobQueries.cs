using System.Buffers.Text;
using System.Globalization;
using System.Text;

namespace Mosaik.Jobs.Protocol;

/// <summary>Finds and lists the jobs of a replica.</summary>
internal static class JobQueries
{
    /// <summary>
    /// Returns a job's status, or null if the id is unknown. Across consumer groups, the precedence is running, waiting, delayed, dead
    /// letter.
    /// </summary>
    public static JobStatus? FindStatus(JobTableCore table, string id)
    {
        if (table.Ids.Find(id) is not { } entry)
            return null;
        if (entry.Copies == 0)
            return new JobStatus(entry);

        // If the latest job has left the queue, a job that it has replaced is still running.
        return FindCopies(table, entry.Number).MaxBy(static copy => copy.State == JobState.DeadLetter ? -1 : (int)copy.State)
            ?? table.FindRunning(id).Select(attempt => Describe(table, attempt)).FirstOrDefault();
    }

    /// <summary>Returns the status of a job in each consumer group that still has the job.</summary>
    public static IEnumerable<JobStatus> FindCopies(JobTableCore table, long number)
    {
        foreach (var group in table.Groups)
        {
            if (group.Find(number) is { } job)
                yield return Describe(table, group.Name, job, Backlog.GetState(group.GetPlace(job)));
        }

        foreach (var attempt in table.Running.Where(attempt => attempt.Job.Number == number))
            yield return Describe(table, attempt);
    }

    /// <summary>Returns the jobs after a continuation token. The token is a sort key, so changes between two calls do not shift the pages.</summary>
    public static JobPage GetPage(JobTableCore table, JobState state, string? group, int limit, string? token)
    {
        var after = token is null ? new SortKey(long.MinValue, 0, "") : SortKey.Parse(token);
        IEnumerable<IEnumerable<(SortKey Key, JobStatus Status)>> sources = state switch
        {
            JobState.Running =>
            [
                table.Running.Where(attempt => group is null || attempt.Group == group).OrderBy(static attempt => attempt.Token)
                    .Select(attempt => (new SortKey(attempt.Token, 0, ""), Describe(table, attempt))),
            ],
            > JobState.DeadLetter =>
            [
                ReadFrom(table.Ids.Finished, new IdEntry(after.Name, 0, after.Time, 0, state)).Where(entry => entry.Outcome == state)
                    .Select(static entry => (new SortKey(entry.Time, 0, entry.Id), new JobStatus(entry))),
            ],
            _ => table.SelectGroups(group).SelectMany(backlog => backlog.GetSets(state), (backlog, jobs) =>
                ReadFrom(jobs, new StoredJob(after.Number, after.Time, [], null))
                    .Select(job => (new SortKey(job.DueAt, job.Number, backlog.Name), Describe(table, backlog.Name, job, state)))),
        };
        var count = int.CreateSaturating(limit + 1L);
        var rows = sources.SelectMany(source => source.SkipWhile(row => SortKey.Order.Compare(row.Key, after) <= 0).Take(count))
            .OrderBy(static row => row.Key, SortKey.Order).Take(count).ToList();
        return new JobPage([.. rows.Take(limit).Select(static row => row.Status)], rows.Count > limit ? rows[limit - 1].Key.Format() : null);
    }

    // This method is an iterator so that LINQ cannot ask the view for its count, which would visit every item.
    private static IEnumerable<T> ReadFrom<T>(SortedSet<T> items, T first)
        where T : class
    {
        if (items.Max is not { } last || items.Comparer.Compare(first, last) > 0)
            yield break;
        foreach (var item in items.GetViewBetween(first, last))
            yield return item;
    }

    private static JobStatus Describe(JobTableCore table, Assignment attempt) =>
        Describe(table, attempt.Group, attempt.Job with { DueAt = attempt.StartedAt }, JobState.Running, table.FindHolder(attempt.Session)?.Presence.Node);

    // Level 1 does not store the error of a retry with the job, so the error is taken from the job's id in that case.
    private static JobStatus Describe(JobTableCore table, string group, StoredJob job, JobState state, string? node = null) =>
        new(state, group, job, node, job.History is { Error: "", Failures: > 0 } ? table.Ids.Find(job.ReadId())?.Error : job.History?.Error);

    private readonly record struct SortKey(long Time, long Number, string Name)
    {
        public static Comparer<SortKey> Order { get; } = Comparer<SortKey>.Create(static (one, other) =>
            (one.Time, one.Number).CompareTo((other.Time, other.Number)) is not 0 and var order ? order : string.CompareOrdinal(one.Name, other.Name));

        public static SortKey Parse(string continuationToken) => continuationToken.Split('.') is [var first, var second, var name]
            && long.TryParse(first, CultureInfo.InvariantCulture, out var time) && long.TryParse(second, CultureInfo.InvariantCulture, out var number) && Base64Url.IsValid(name)
                ? new(time, number, Encoding.UTF8.GetString(Base64Url.DecodeFromChars(name)))
                : throw new ArgumentException("The continuation token is malformed. Pass the token of the previous page, or null.", nameof(continuationToken));

        public string Format() => string.Create(CultureInfo.InvariantCulture, $"{Time}.{Number}.{Base64Url.EncodeToString(Encoding.UTF8.GetBytes(Name))}");
    }
}
