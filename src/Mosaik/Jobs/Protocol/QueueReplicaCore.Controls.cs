using System.Text;
using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.Jobs.Protocol;

// Applies controls and subscriptions to a work queue. Both need feature level 2, the second version of the command format
// (docs/protocol/jobs.md#feature-level-2).
// - A control is an administrative request, such as cancel or pause.
// - A subscription lists the job types that a consumer group receives. It is merged from the subscriptions of the group's workers.
// A running attempt (an Assignment) cannot be deleted, so it is withdrawn: marked so that the job is not retried.
internal sealed partial class QueueReplicaCore
{
    /// <summary>
    /// How long a consumer group stays subscribed to the job types of a departed worker. Without this delay, the group would miss a new
    /// type whenever the only replica of the new release restarts during a rolling update.
    /// </summary>
    public const long TypeRetentionMs = 10 * TimeSpan.MillisecondsPerMinute;

    private const long AllJobNumbers = 0;

    /// <summary>Whether the whole queue was paused, so that new consumer groups start paused.</summary>
    public bool IsPaused { get; private set; }

    /// <summary>The maximum number of running jobs in each consumer group, or 0 for no limit.</summary>
    public int ConcurrencyLimit { get; private set; }

    public OutboxReceipts Receipts { get; } = new(); // deduplicates the batches that transactional outboxes forward

    public IEnumerable<ConsumerGroupState> SelectGroups(string? name) => _groups.Where(group => name is null || group.Name == name);

    /// <summary>Returns the running attempts of the jobs with an id, including jobs that a newer job with the same id has replaced.</summary>
    public List<Assignment> FindRunning(string id)
    {
        var bytes = Encoding.UTF8.GetBytes(id);
        if (_ids.Find(id) is not { CopyCount: > 0 })
            return []; // no consumer group has a copy of the job
        return [.. RunningJobs.Where(attempt => new JobBody(attempt.Job.Body).Id.SequenceEqual(bytes))];
    }

    private static StoredJob[] SelectJobs(ConsumerGroupState group, JobState state, long number)
    {
        if (number == AllJobNumbers)
            return [.. group.GetLists(state).SelectMany(static jobs => jobs)];
        return group.Find(number) is { } job && ConsumerGroupState.GetState(group.GetListKind(job)) == state ? [job] : [];
    }

    /// <summary>Applies a control, and returns the number of affected jobs or a <see cref="JobReply"/> code.</summary>
    /// <param name="control">The request.</param>
    /// <param name="admission">The size limit and deduplication settings for any jobs that the control enqueues.</param>
    private int ApplyControl(JobControl control, AdmissionSettings admission)
    {
        switch (control.Verb)
        {
            case ControlVerb.Cancel:
                return Cancel(control.Id);
            case ControlVerb.Remove:
                return SelectGroups(control.Group).Sum(group => RemoveJobs(group, control.State, control.Number));
            case ControlVerb.RunNow:
                return SelectGroups(control.Group).Sum(group => MakeDue(group, control.Number));
            case ControlVerb.Pause or ControlVerb.Resume:
                return SetPaused(control.Group, control.Verb == ControlVerb.Pause);
            case ControlVerb.LimitConcurrency:
                ConcurrencyLimit = int.CreateSaturating(control.Number);
                return JobReply.Accepted;
            case ControlVerb.Forward when control.Batch is { } batch:
                Receipts.Accept(batch, row => TryApplyOutboxRow(row, admission));
                return JobReply.Accepted;
            case ControlVerb.ChangeSchedule when control.Schedule is { } change:
                return ChangeSchedule(change, admission);
            default:
                return JobReply.Ignored;
        }
    }

    private int Cancel(string id)
    {
        var canceledCount = _ids.Find(id) is { } entry ? Withdraw(entry, WithdrawalReason.Canceled) : 0;
        if (canceledCount > 0)
            _ids.AllowReuse(id);
        return canceledCount;
    }

    /// <summary>
    /// Deletes the queued jobs with an id, prevents retries of the running jobs with that id, and returns how many were affected.
    /// </summary>
    private int Withdraw(IdEntry entry, WithdrawalReason reason)
    {
        var count = 0;
        foreach (var group in _groups)
        {
            if (group.Find(entry.Number) is not { } job)
                continue;
            Delete(group, job);
            count++;
        }

        return count + FindRunning(entry.Id).Count(attempt => TryWithdraw(attempt, reason));
    }

    private bool TryWithdraw(Assignment attempt, WithdrawalReason reason)
    {
        var withdrawnJobs = _processes[attempt.Session].WithdrawnJobs; // keyed by fencing token, which identifies an attempt
        if (withdrawnJobs.GetValueOrDefault(attempt.FencingToken) >= reason)
            return false; // already withdrawn; only Replaced can be upgraded, to Canceled
        withdrawnJobs[attempt.FencingToken] = reason;
        return true;
    }

    private int RemoveJobs(ConsumerGroupState group, JobState state, long number)
    {
        if (state == JobState.Running)
        {
            var attempts = RunningJobs.Where(attempt => attempt.Group == group.Name && (number == AllJobNumbers || attempt.Job.Number == number));
            return attempts.Count(attempt => TryWithdraw(attempt, WithdrawalReason.Canceled));
        }

        var selectedJobs = SelectJobs(group, state, number);
        foreach (var job in selectedJobs)
            Delete(group, job);
        return selectedJobs.Length;
    }

    private void Delete(ConsumerGroupState group, StoredJob job)
    {
        ReleaseBytesAndId(group, job, group.DeadLetters.ContainsKey(job.Number) ? JobState.Discarded : JobState.Canceled);
        group.Remove(job);
    }

    private int MakeDue(ConsumerGroupState group, long number)
    {
        var selectedJobs = SelectJobs(group, JobState.Delayed, number);
        foreach (var job in selectedJobs)
        {
            var list = group.GetListKind(job);
            group.AddToList(list, group.Take(list, job) with { DueAt = Math.Min(job.DueAt, Time) });
        }

        group.PromoteDueJobs(Time, maxDueJobsPerCommand);
        return selectedJobs.Length;
    }

    private int SetPaused(string? name, bool isPaused)
    {
        if (name is null)
            IsPaused = isPaused;
        foreach (var group in SelectGroups(name))
            group.Policy = group.Policy with { IsPaused = isPaused };
        return name is null || FindGroup(name) is not null ? JobReply.Accepted : JobReply.Ignored;
    }

    /// <summary>
    /// Deletes expired dead letters, and unsubscribes from the types of workers that have been gone for <see cref="TypeRetentionMs"/>.
    /// </summary>
    private void ApplyRetention(ConsumerGroupState group)
    {
        for (var i = 0; i < maxDueJobsPerCommand && group.NextDeadLetterExpiresAt <= Time; i++)
            ReleaseBytesAndId(group, group.TakeFirst(JobListKind.DeadLetters), JobState.Discarded);
        if (group.Policy.TypeRetentionDeadline is not { } deadline || deadline > Time)
            return;
        group.Policy = group.Policy with { TypeRetentionDeadline = null };
        MergeSubscriptions(group);
    }

    /// <summary>Updates the subscriptions of the groups that a process has joined or left, or for which it has sent a subscription.</summary>
    private void UpdateSubscriptions(WorkerOffer[] previousOffers, WorkerOffer[] currentOffers, bool hasNewSubscriptions)
    {
        if (FeatureLevel == 1)
            return;
        foreach (var group in _groups)
        {
            // A process is a worker of each group to which it offers capacity.
            var wasWorker = Array.Exists(previousOffers, offer => offer.Group == group.Name);
            var isWorker = Array.Exists(currentOffers, offer => offer.Group == group.Name);
            if (wasWorker && !isWorker)
                group.Policy = group.Policy with { TypeRetentionDeadline = Time + TypeRetentionMs };
            if (wasWorker != isWorker || (isWorker && hasNewSubscriptions))
                MergeSubscriptions(group);
        }
    }

    private void MergeSubscriptions(ConsumerGroupState group)
    {
        var requestedSubscriptions = Processes.Where(process => process.FindOffer(group.Name) is not null)
            .Select(process => Array.Find(process.Subscriptions, item => item.Group == group.Name) ?? Subscription.Unrestricted).ToList();
        if (requestedSubscriptions.Count == 0)
            return;
        var mergedSubscription = requestedSubscriptions.Aggregate(static (all, next) => all.Merge(next));
        if (group.Policy.TypeRetentionDeadline is not null) // a worker has left recently, so keep the current types too
            mergedSubscription = mergedSubscription with { Types = mergedSubscription.Merge(group.Policy.Subscription).Types };

        // Remember the unsubscribed types, so that their remaining jobs fail for lack of a handler instead of being skipped.
        var formerTypes = group.Policy.Subscription.Types.Concat(group.Policy.FormerTypes).Except(mergedSubscription.Types, StringComparer.Ordinal);
        group.Policy = group.Policy with { Subscription = mergedSubscription, FormerTypes = [.. formerTypes.Take(JobLimits.MaxJobTypes)] };
        ClaimUnsubscribedJobs(group);
    }
}
