using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Finds and lists the jobs in the local replica of a work queue. A job has a sequence number, and each consumer group holds its own <i>copy</i>
/// of the job. A job may also have a deduplication id. The table <c>replica.Ids</c> maps each id to its latest job, even after that job has finished.
/// </summary>
internal static class JobQueries
{
    /// <summary>
    /// Returns a job's status, or null if the id is unknown. Across consumer groups, the precedence is running, waiting, delayed, dead
    /// letter.
    /// </summary>
    public static JobStatus? FindStatus(QueueReplicaCore replica, string id)
    {
        if (replica.Ids.Find(id) is not { } entry)
            return null;
        if (entry.CopyCount == 0)
            return new JobStatus(entry); // the job has finished

        // The enum order is Delayed < Waiting < Running < DeadLetter, so only DeadLetter needs a different rank.
        var status = FindCopies(replica, entry.Number).MaxBy(static copy => copy.State == JobState.DeadLetter ? -1 : (int)copy.State);

        // CopyCount covers all jobs with this id. If the latest job has no copy left, an earlier job is still running.
        return status ?? replica.FindRunning(id).Select(attempt => CreateStatus(replica, attempt)).FirstOrDefault();
    }

    /// <summary>Returns the status of a job in each consumer group that still has the job.</summary>
    public static IEnumerable<JobStatus> FindCopies(QueueReplicaCore replica, long number)
    {
        foreach (var group in replica.Groups)
        {
            if (group.Find(number) is { } job)
                yield return CreateStatus(replica, group.Name, job, ConsumerGroupState.GetState(group.GetListKind(job)));
        }

        foreach (var attempt in replica.RunningJobs.Where(attempt => attempt.Job.Number == number))
            yield return CreateStatus(replica, attempt);
    }

    /// <summary>Returns the jobs after a continuation token. The token is a sort key, so changes between two calls do not shift the pages.</summary>
    public static JobPage GetPage(QueueReplicaCore replica, JobState state, string? group, int limit, string? continuationToken)
    {
        var rows = ReadRows(replica, state, group, int.CreateSaturating(limit + 1L), continuationToken); // an extra row shows that a page follows
        var nextToken = rows.Count > limit ? rows[limit - 1].Key.Format() : null;
        return new JobPage([.. rows.Take(limit).Select(static row => row.Status)], nextToken);
    }

    /// <summary>Returns the jobs after a continuation token, each with the key from which a list can continue.</summary>
    public static List<(SortKey Key, JobStatus Status)> ReadRows(QueueReplicaCore replica, JobState state, string? group, int count, string? continuationToken)
    {
        var previousKey = continuationToken is null ? new SortKey(Time: long.MinValue, Number: 0, Name: "") : SortKey.Parse(continuationToken);

        // Each list is sorted already, so merging the first rows of each suffices.
        return [.. GetSortedLists(replica, state, group, previousKey)
            .SelectMany(list => list.SkipWhile(row => SortKey.Comparer.Compare(row.Key, previousKey) <= 0).Take(count))
            .OrderBy(static row => row.Key, SortKey.Comparer).Take(count)];
    }

    /// <summary>Returns the lists that hold the jobs in a state. A list may still include rows up to <paramref name="start"/>.</summary>
    private static IEnumerable<IEnumerable<(SortKey Key, JobStatus Status)>> GetSortedLists(
        QueueReplicaCore replica, JobState state, string? group, SortKey start)
    {
        if (state == JobState.Running)
        {
            // Running jobs sort by their fencing token, which takes the place of the time in the sort key.
            var attempts = replica.RunningJobs.Where(attempt => group is null || attempt.Group == group)
                .OrderBy(static attempt => attempt.FencingToken);
            return [attempts.Select(attempt => (new SortKey(attempt.FencingToken, Number: 0, Name: ""), CreateStatus(replica, attempt)))];
        }

        // The states after DeadLetter are those of finished jobs. They remain only in the table of ids, sorted by expiration time and id.
        // For a finished job, WindowOrExpiresAt is that expiration time.
        if (state > JobState.DeadLetter)
        {
            var entryToSeek = new IdEntry(start.Name, CopyCount: 0, start.Time, Number: 0, state);
            var entries = ReadFrom(replica.Ids.FinishedEntries, entryToSeek).Where(entry => entry.Outcome == state);
            return [entries.Select(static entry => (new SortKey(entry.WindowOrExpiresAt, Number: 0, entry.Id), new JobStatus(entry)))];
        }

        // All other jobs are in the lists of their consumer group, sorted by due time and number.
        var jobToSeek = new StoredJob(start.Number, start.Time, Body: [], History: null);
        return
            from consumerGroup in replica.SelectGroups(@group)
            from jobs in consumerGroup.GetLists(state)
            select ReadFrom(jobs, jobToSeek).Select(job =>
                (new SortKey(job.DueAt, job.Number, consumerGroup.Name), CreateStatus(replica, consumerGroup.Name, job, state)));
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

    // An assignment is one attempt to run a job. Its Session identifies the worker process.
    private static JobStatus CreateStatus(QueueReplicaCore replica, Assignment attempt)
    {
        var job = attempt.Job with { DueAt = attempt.StartedAt }; // the status of a running job shows its start time
        return CreateStatus(replica, attempt.Group, job, JobState.Running, replica.FindProcess(attempt.Session)?.Heartbeat.Node);
    }

    private static JobStatus CreateStatus(QueueReplicaCore replica, string group, StoredJob job, JobState state, string? node = null)
    {
        // Version 1 of the state machine does not store the error of a retry with the job, so the error then comes from the table of ids.
        var error = job.History is { Error: "", FailureCount: > 0 } ? replica.Ids.Find(job.ReadId())?.Error : job.History?.Error;
        return new JobStatus(state, group, job, node, error);
    }

    public readonly record struct SortKey(long Time, long Number, string Name)
    {
        public static Comparer<SortKey> Comparer { get; } = Comparer<SortKey>.Create(static (left, right) =>
        {
            var order = (left.Time, left.Number).CompareTo((right.Time, right.Number));
            return order != 0 ? order : string.CompareOrdinal(left.Name, right.Name);
        });

        public static SortKey Parse(string continuationToken)
        {
            if (continuationToken.Length <= SettingText.MaxLength && continuationToken.Split('.', 4) is [var timeText, var numberText, var encodedName]
                && long.TryParse(timeText, CultureInfo.InvariantCulture, out var time)
                && long.TryParse(numberText, CultureInfo.InvariantCulture, out var number)
                && Base64Url.IsValid(encodedName))
                return new SortKey(time, number, Encoding.UTF8.GetString(Base64Url.DecodeFromChars(encodedName)));
            throw new ArgumentException(
                "The continuation token is malformed. Pass the token of the previous page, or null.", nameof(continuationToken));
        }

        public string Format() =>
            string.Create(CultureInfo.InvariantCulture, $"{Time}.{Number}.{Base64Url.EncodeToString(Encoding.UTF8.GetBytes(Name))}");
    }
}
