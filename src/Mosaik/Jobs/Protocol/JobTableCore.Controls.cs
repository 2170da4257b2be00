using System.Text;
using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.Jobs.Protocol;

// The administrative requests and subscriptions of feature level 2 (docs/protocol/jobs.md#feature-level-2).
internal sealed partial class JobTableCore
{
    /// <summary>
    /// How long the types of a departed worker stay subscribed. Without this delay, a group would miss a new type whenever the only
    /// replica of the new release restarts during a rolling update.
    /// </summary>
    public const long KeepTypesMs = 10 * TimeSpan.MillisecondsPerMinute;

    /// <summary>Whether the whole queue was paused, so that new consumer groups start paused.</summary>
    public bool IsPaused { get; private set; }

    /// <summary>The maximum number of running jobs in each consumer group, or 0 for no limit.</summary>
    public int ConcurrencyLimit { get; private set; }

    public OutboxReceipts Receipts { get; } = new();

    public IEnumerable<Backlog> SelectGroups(string? name) => _groups.Where(group => name is null || group.Name == name);

    /// <summary>Returns the running attempts of the jobs that have an id, including replaced jobs.</summary>
    public List<Assignment> FindRunning(string id)
    {
        var bytes = Encoding.UTF8.GetBytes(id);
        return _ids.Find(id)?.Copies > 0 ? [.. Running.Where(attempt => new JobBody(attempt.Job.Body).Id.SequenceEqual(bytes))] : [];
    }

    private static StoredJob[] SelectJobs(Backlog group, JobState state, long number) =>
        number == 0 ? [.. group.GetSets(state).SelectMany(static jobs => jobs)]
        : group.Find(number) is { } job && Backlog.GetState(group.GetPlace(job)) == state ? [job] : [];

    private int ApplyControl(JobControl control, Admission admission)
    {
        switch (control.Verb)
        {
            case ControlVerb.Cancel when _ids.Find(control.Id) is { } entry:
                var canceled = Withdraw(entry, Withdrawal.Canceled);
                if (canceled > 0)
                    _ids.AllowReuse(entry.Id);
                return canceled;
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
                Receipts.Accept(batch, row =>
                    PreparedJob.Decode(row.Job) is { } job && EnqueueNow(job with { DelayMs = Math.Max(0, job.DelayMs - row.WaitedMs) }, admission) >= 0);
                return JobReply.Accepted;
            case ControlVerb.ChangeSchedule when control.Schedule is { } change:
                return ChangeSchedule(change, admission);
            default:
                return JobReply.Ignored;
        }
    }

    /// <summary>
    /// Deletes the queued jobs with an id, prevents retries of the running jobs with that id, and returns how many were affected.
    /// </summary>
    private int Withdraw(IdEntry entry, Withdrawal reason)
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

    private bool TryWithdraw(Assignment attempt, Withdrawal reason)
    {
        var withdrawn = _holders[attempt.Session].Withdrawn;
        if (withdrawn.GetValueOrDefault(attempt.Token) >= reason)
            return false;
        withdrawn[attempt.Token] = reason;
        return true;
    }

    private int RemoveJobs(Backlog group, JobState state, long number)
    {
        if (state == JobState.Running)
            return Running.Count(attempt => attempt.Group == group.Name && (number == 0 || attempt.Job.Number == number) && TryWithdraw(attempt, Withdrawal.Canceled));
        var selected = SelectJobs(group, state, number);
        foreach (var job in selected)
            Delete(group, job);
        return selected.Length;
    }

    private void Delete(Backlog group, StoredJob job)
    {
        Release(group, job, group.Dead.ContainsKey(job.Number) ? JobState.Discarded : JobState.Canceled);
        group.Remove(job);
    }

    private int MakeDue(Backlog group, long number)
    {
        var selected = SelectJobs(group, JobState.Delayed, number);
        foreach (var job in selected)
        {
            var place = group.GetPlace(job);
            group.Put(place, group.Take(place, job) with { DueAt = Math.Min(job.DueAt, Time) });
        }

        group.Promote(Time, promotionLimit);
        return selected.Length;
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
    /// Deletes expired dead letters, and unsubscribes from the types of workers that have been gone for <see cref="KeepTypesMs"/>.
    /// </summary>
    private void EnforcePolicy(Backlog group)
    {
        for (var i = 0; i < promotionLimit && group.NextDeletion <= Time; i++)
            Release(group, group.TakeFirst(JobPlace.Dead), JobState.Discarded);
        if (group.Policy.KeepsTypesUntil is not { } until || until > Time)
            return;
        group.Policy = group.Policy with { KeepsTypesUntil = null };
        MergeSubscriptions(group);
    }

    /// <summary>Updates the subscriptions of the groups that a process has joined or left, or for which it has sent a subscription.</summary>
    private void UpdateSubscriptions(Offer[] before, Offer[] after, bool hasNewSubscriptions)
    {
        if (Level == 1)
            return;
        foreach (var group in _groups)
        {
            var (wasMember, isMember) = (Array.Exists(before, offer => offer.Group == group.Name), Array.Exists(after, offer => offer.Group == group.Name));
            if (wasMember && !isMember)
                group.Policy = group.Policy with { KeepsTypesUntil = Time + KeepTypesMs };
            if (wasMember != isMember || (isMember && hasNewSubscriptions))
                MergeSubscriptions(group);
        }
    }

    private void MergeSubscriptions(Backlog group)
    {
        var requested = Holders.Where(holder => holder.OfferFor(group.Name) is not null)
            .Select(holder => Array.Find(holder.Subscriptions, item => item.Group == group.Name) ?? Subscription.Unrestricted).ToList();
        if (requested.Count == 0)
            return;
        var merged = requested.Aggregate(static (all, next) => all.Merge(next));
        if (group.Policy.KeepsTypesUntil is not null)
            merged = merged with { Types = merged.Merge(group.Policy.Subscription).Types };
        var formerTypes = group.Policy.Subscription.Types.Concat(group.Policy.FormerTypes).Except(merged.Types, StringComparer.Ordinal);
        group.Policy = group.Policy with { Subscription = merged, FormerTypes = [.. formerTypes.Take(JobLimits.Types)] };
    }
}
