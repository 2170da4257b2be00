using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>A producer's core of one shared subscription, with what the driver reports about it. Guarded by the producer's lock.</summary>
internal sealed class SharedSubscription
{
    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(10);

    private readonly WaitBudget _throttling = new(FanOutCore.ThrottlingReportDelay, recoveryRate: 1);
    private readonly SortedDictionary<AbandonCause, long> _unloggedLosses = [];
    private readonly (GuardedGauge Backlog, GuardedGauge OldestAge, GuardedGauge Members) _gauges;
    private List<SharedMember> _blockers = []; // of the last write that had to wait
    private bool _hasBlockedWrite; // since the last check
    private TimeSpan? _throttledAt;
    private (AbandonCause Cause, TimeSpan At)? _lastLoss;
    private TimeSpan? _loggedAt;
    private long _reportedRedeliveries;

    public SharedSubscription(SharingCore core, StreamContext context, TagList streamLabels)
    {
        Core = core;
        (Flushes, Drains) = (new FlushWaiters(context.Scheduler), new FlushWaiters(context.Scheduler));
        streamLabels.Add("subscription", core.Name);
        Labels = streamLabels;
        Counters = context.Metrics.CreateSharedCounters(Labels);
        _gauges = context.Metrics.CreateSharedGauges();
    }

    public SharingCore Core { get; }

    /// <summary>The application's flushes, which a loss ends early.</summary>
    public FlushWaiters Flushes { get; }

    /// <summary>The waits of a stopping producer.</summary>
    public FlushWaiters Drains { get; }

    public TagList Labels { get; }

    public (GuardedCounter Redelivered, GuardedCounter Abandoned) Counters { get; }

    public bool HasLoggedKeyError { get; set; }

    /// <summary>Whether the producer no longer lists the subscription, so that a loss must be logged at once.</summary>
    public bool IsForgotten { get; set; }

    /// <summary>The number of the application's flushes that wait for this subscription.</summary>
    public int PendingFlushCount { get; set; }

    /// <summary>The part of <see cref="SharingCore.LostCount"/> for which a flush has failed.</summary>
    public long FlushedLossCount { get; set; }

    /// <summary>Whether a flush waits for this subscription, or a write has waited since the last check.</summary>
    public bool IsAwaited => _hasBlockedWrite || PendingFlushCount > 0;

    /// <summary>Whether a write has been blocked, and the subscription has had no capacity since.</summary>
    public bool IsThrottling => _throttling.ExhaustedAt is not null;

    /// <summary>The time at which losses that are not logged yet are due, or null if there are none.</summary>
    public TimeSpan? NextLogAt => _unloggedLosses.Count > 0 ? _loggedAt + LogInterval : null;

    /// <summary>Names what keeps the subscription from accepting a message, as a noun phrase.</summary>
    public string DescribeBlockers() => Describe([.. Core.Members.Where(Core.BlocksSenders)]);

    public void OnWriteBlocked(TimeSpan now)
    {
        _throttling.Update(now, isWaiting: true);
        if (!_hasBlockedWrite)
            _blockers = [.. Core.Members.Where(Core.BlocksSenders)];
        _hasBlockedWrite = true;
    }

    public void OnUnblocked(TimeSpan now) => _throttling.StopWaiting(now);

    /// <summary>Returns what has delayed the writes for most of the last ten seconds, or null. The driver calls it at each check.</summary>
    public string? UpdateThrottling(TimeSpan now)
    {
        _hasBlockedWrite = false;
        if (!(now >= _throttling.ExhaustedAt))
            return null;
        _throttledAt = now;
        return Describe(_blockers);
    }

    public void CompleteFlushes()
    {
        Flushes.OnWritten(Core.LostCount > FlushedLossCount ? long.MaxValue : Core.FinishedPrefix);
        Drains.OnWritten(Core.FinishedPrefix);
    }

    /// <summary>Returns the error for a flush that began when <paramref name="knownCount"/> losses had been reported, or null without a further loss.</summary>
    public MessagesLostException? FindLoss(string stream, long knownCount) =>
        Core.LostCount > knownCount ? new(stream, Core.Name, Core.LostCount - knownCount, SharingHealth.Describe(Core.LastLoss.Cause)) : null;

    public (long Backlog, long OldestAge, long Members) Measure(TimeSpan now) =>
        (Core.Count, (long)(now - Core.OldestAcceptedAt).GetValueOrDefault().TotalSeconds, Core.Members.Count);

    /// <summary>Records the result of <see cref="Measure"/>. The caller must not hold the lock, because listeners are application code.</summary>
    public void Record((long Backlog, long OldestAge, long Members) values)
    {
        _gauges.Backlog.Record(values.Backlog, Labels);
        _gauges.OldestAge.Record(values.OldestAge, Labels);
        _gauges.Members.Record(values.Members, Labels);
    }

    public long TakeRedeliveredCount()
    {
        var count = Core.RedeliveredCount - _reportedRedeliveries;
        _reportedRedeliveries += count;
        return count;
    }

    public void OnAbandoned(IEnumerable<AbandonCause> causes, TimeSpan now)
    {
        foreach (var cause in causes)
            (_lastLoss, _unloggedLosses[cause]) = ((cause, now), _unloggedLosses.GetValueOrDefault(cause) + 1);
    }

    /// <summary>Returns the losses that must be logged now. Each loss is logged, but at most one batch of them per interval.</summary>
    public List<(AbandonCause Cause, long Count)> TakeUnloggedLosses(TimeSpan now, bool isLastChance)
    {
        if (_unloggedLosses.Count == 0 || (now < NextLogAt && !isLastChance && !IsForgotten))
            return [];
        List<(AbandonCause, long)> losses = [.. _unloggedLosses.Select(static pair => (pair.Key, pair.Value))];
        _unloggedLosses.Clear();
        _loggedAt = now;
        return losses;
    }

    public SharedSubscriptionState GetState(StreamId stream, TimeSpan now) => new(
        stream, Core.Name, [.. Core.Members.Select(static member => new SharedMemberState(member.Id, member.Role, member.FinishedCount, member.Count))],
        Core.Count, (now - Core.OldestAcceptedAt).GetValueOrDefault(), Core.RedeliveredCount, Core.AbandonedCount)
    {
        LastLoss = _lastLoss is var (cause, at) ? (cause, now - at) : null,
        IsRetired = Core.IsAbandoning,
        AcceptedCount = Core.AcceptedCount,
        OldestMember = Core.OldestMember?.Id,
        Blocker = now - _throttledAt < TimeSpan.FromSeconds(1) ? Describe(_blockers) : null,
        Trouble = Core.GetTrouble(now),
    };

    private string Describe(List<SharedMember> members) => members.Count switch
    {
        0 => $"the shared subscription {Core.Name}, which has no active member",
        1 => $"member {members[0].Id:N} of the shared subscription {Core.Name}",
        _ => $"member {members[0].Id:N} and {members.Count - 1} more of the shared subscription {Core.Name}",
    };
}
