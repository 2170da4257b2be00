using System.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Protocol;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Streams.Protocol;

/// <summary>A producer's fan-out logic, without I/O: it distributes messages to subscriptions, applies backpressure and detects lag.</summary>
/// <remarks>
/// <para>A subscription connects the producer to one consumer. Its <i>backlog</i> holds the encoded messages (frames) that its <i>writer</i>
/// has not yet passed to the transport. A backlog is <i>full</i> at the buffer size, and <i>lagging</i> at twice that size. It is
/// <i>stalled</i> if it blocks the application's senders for the stall timeout without progress.</para>
/// <para>With <see cref="LagPolicy.SlowProducer"/>, senders wait while any backlog is full. With Disconnect and Skip, they wait only while all
/// are full, so slower subscriptions can fall behind. A lagging or stalled subscription is disconnected; with Skip, it misses messages.</para>
/// <para>Senders never wait for an <i>observer</i>, which is disconnected when it is a whole reserve (<see cref="WriteCycleCore"/>) behind, or else misses
/// its oldest messages.</para>
/// <para>A subscription whose filter rarely matches always has free space. If it counted as the fastest, a sender in a tight loop would overrun
/// consumers that read at full speed. Senders therefore wait for the busier subscriptions, but only within a delay budget. The subscriptions
/// that exhaust the budget are <i>slow</i>, and do not block the filtered subscriptions until they have caught up.</para>
/// <para>Call order per subscription: <see cref="Add"/>; then any number of <see cref="Publish"/>, <see cref="OnConsumerProgress"/>, and
/// <see cref="Backlog.TakeBatch"/> followed by <see cref="OnBatchWritten"/>; then <see cref="Remove"/>. The caller serializes all calls and
/// queues the waiting sends. A send goes to all subscriptions, unless it names its recipients.</para>
/// </remarks>
internal sealed class FanOutCore
{
    /// <summary>How long senders must have been waiting before <see cref="TryReportThrottling"/> reports it.</summary>
    public static readonly TimeSpan ThrottlingReportDelay = TimeSpan.FromSeconds(10);

    /// <summary>How long senders must have been blocked without interruption before the status is degraded.</summary>
    public static readonly TimeSpan BlockedReportDelay = TimeSpan.FromSeconds(30);

    /// <summary>The producer has removed the consumer, because its node did not answer while it blocked the senders.</summary>
    public static readonly CloseCode ConsumerSilent = new(10408);

    /// <summary>How long a silent consumer may block the senders. A shorter pause of its process or its network loses nothing.</summary>
    private static readonly TimeSpan SilenceTimeout = TimeSpan.FromSeconds(3);

    /// <summary>How long an observer that drops its oldest messages may stay behind. A burst that its link carries in this time loses nothing.</summary>
    private static readonly TimeSpan BurstTime = TimeSpan.FromSeconds(1);

    /// <summary>Longer stall timeouts are treated as infinite, so that computing a deadline cannot overflow.</summary>
    private static readonly TimeSpan MaxStallTimeout = TimeSpan.MaxValue / 2;

    /// <summary>Equal to <c>Timeout.InfiniteTimeSpan</c>. Classes in the I/O-free protocol layer may not reference <c>Timeout</c>.</summary>
    private static readonly TimeSpan InfiniteTimeout = TimeSpan.FromMilliseconds(-1);

    /// <summary>The time per message that a consumer may take without using the delay budget: 50,000 messages per second.</summary>
    private const long FreeTicksPerMessage = 20 * TimeSpan.TicksPerMicrosecond;

    private readonly int _bufferSize;
    private readonly long _maxBufferedBytes;
    private readonly LagPolicy _policy;
    private readonly TimeSpan _stallTimeout;
    private readonly List<Backlog> _activeBacklogs = [];
    private readonly List<Backlog> _observers = [];
    private readonly WaitBudget _delayBudget = new(TimeSpan.FromMilliseconds(500), recoveryRate: 0.1); // waits while a backlog has free space
    private readonly WaitBudget _throttlingBudget = new(ThrottlingReportDelay, recoveryRate: 1); // all waits

    private TimeSpan? _blockedSince;
    private bool _hasUsedReserve;
    private bool _isBackpressureSuspended; // after a stall under the Skip policy, full backlogs miss messages instead of blocking senders
    private List<Backlog>? _nextRecipients; // the recipients of the first queued send; null means all subscriptions

    public FanOutCore(int bufferSize, long maxBufferedBytes, LagPolicy policy, TimeSpan stallTimeout)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bufferSize, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(maxBufferedBytes, 1);
        _bufferSize = bufferSize;
        _maxBufferedBytes = Math.Min(maxBufferedBytes, long.MaxValue / 2); // the lag check doubles it
        _policy = policy;
        _stallTimeout = stallTimeout > MaxStallTimeout ? InfiniteTimeout : stallTimeout;
    }

    public int ActiveCount => _activeBacklogs.Count + _observers.Count;

    /// <summary>Since when senders have been blocked without interruption, or null.</summary>
    public TimeSpan? BlockedSince => _blockedSince;

    /// <summary>Whether the next message may be published now. If not, its sender must wait.</summary>
    public bool HasCapacity
    {
        get
        {
            if (_isBackpressureSuspended)
                return true;
            if (_nextRecipients is not null)
                return HasCapacityFor(_nextRecipients);
            if (_policy == LagPolicy.SlowProducer)
                return AllHaveFreeSpace;

            // Backlogs are weighted by MatchRate, the fraction of messages that they receive (0 to 1). Those with free space must together
            // reach half the rate of the busiest full backlog that is not slow. A sum of 0.5 always does.
            var isAnyFree = _activeBacklogs.Count == 0;
            var availableRate = 0f;
            var maxFullRate = 0f;
            foreach (var backlog in _activeBacklogs)
            {
                if (HasFreeSpace(backlog))
                    (isAnyFree, availableRate) = (true, availableRate + backlog.MatchRate);
                else if (!backlog.IsSlow)
                    maxFullRate = Math.Max(maxFullRate, backlog.MatchRate);
                if (availableRate >= 0.5f)
                    return true;
            }

            return isAnyFree && availableRate >= maxFullRate / 2;
        }
    }

    /// <summary>The time at which <see cref="OnStallCheck"/> and <see cref="TryReportThrottling"/> are due, or null if no sender is blocked.</summary>
    public TimeSpan? NextCheckAt => Earliest(StallDeadline, Earliest(_delayBudget.ExhaustedAt, _throttlingBudget.ExhaustedAt));

    /// <summary>The time at which the subscriptions that block senders count as stalled, or null if no sender is blocked.</summary>
    public TimeSpan? StallDeadline
    {
        get
        {
            if (_blockedSince is not { } blockedSince || _stallTimeout == InfiniteTimeout)
                return null;
            TimeSpan? deadline = null;
            foreach (var backlog in _activeBacklogs)
            {
                if (!BlocksSenders(backlog))
                    continue;
                var stalledAt = GetStallDeadline(backlog, blockedSince);

                // With SlowProducer, the first subscription to stall sets the deadline. With the other policies, the last one does.
                if (deadline is null || (_policy == LagPolicy.SlowProducer ? stalledAt < deadline : stalledAt > deadline))
                    deadline = stalledAt;
            }

            return deadline;
        }
    }

    /// <summary>Returns whether the senders wait for this subscription while there is no capacity.</summary>
    public bool BlocksSenders(Backlog backlog) =>
        !HasFreeSpace(backlog) && (_nextRecipients is null || _nextRecipients.Contains(backlog)) && !_observers.Contains(backlog);

    /// <summary>Returns the subscriptions that block the senders although their nodes have failed. The driver polls this method, and closes them.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="getState">Asks the failure detector about a subscription.</param>
    /// <param name="hasOtherRecipients">Whether the producer could continue without any of these subscriptions.</param>
    public List<Backlog> FindFailed(TimeSpan now, Func<Backlog, PeerState> getState, bool hasOtherRecipients)
    {
        if (_blockedSince is not { } blockedSince)
            return [];
        var states = _activeBacklogs.ConvertAll(backlog => (Backlog: backlog, State: getState(backlog)));

        // If no consumer answers, a removal would unblock nothing, and this node may be the one that is cut off.
        var removesSilent = now - blockedSince >= SilenceTimeout && (hasOtherRecipients || states.Exists(static item => item.State == PeerState.Answering));
        return [.. states.Where(item => BlocksSenders(item.Backlog) && (item.State == PeerState.Exited || (item.State == PeerState.Silent && removesSilent)))
            .Select(static item => item.Backlog)];
    }

    /// <summary>
    /// Returns whether a message may be published without <see cref="HasCapacity"/>, because a filtered subscription with free space wants it.
    /// A sender that cannot wait would otherwise drop that subscription's message because of another consumer.
    /// </summary>
    public bool IsWantedByFreeSubscription(ReadOnlySpan<bool> matches)
    {
        if (_policy == LagPolicy.SlowProducer)
            return false;
        foreach (var backlog in _activeBacklogs)
            if (backlog.FilterIndex != Backlog.NoFilter && matches[backlog.FilterIndex] && HasFreeSpace(backlog))
                return true;
        return false;
    }

    /// <summary>Adds a subscription, which receives all later messages.</summary>
    /// <param name="owner">The subscription's writer.</param>
    /// <param name="filterIndex">
    /// The subscription's index in the match results passed to <see cref="Publish"/>.
    /// </param>
    /// <param name="isObserver">Whether senders must never wait for the subscription.</param>
    /// <param name="dropsOldest">Whether the observer misses its oldest messages instead of being disconnected.</param>
    public Backlog Add(IBacklogOwner owner, int filterIndex = Backlog.NoFilter, bool isObserver = false, bool dropsOldest = false)
    {
        var backlog = new Backlog(_bufferSize, owner, filterIndex) { DropsOldest = dropsOldest };
        (isObserver ? _observers : _activeBacklogs).Add(backlog);
        StopStallTimerIfUnblocked();
        CheckInvariants();
        return backlog;
    }

    /// <summary>
    /// Removes a subscription if it is still active, releases its waiting frames, and returns their number. The current batch belongs to
    /// the writer and counts as sent.
    /// </summary>
    public int Remove(Backlog backlog)
    {
        _activeBacklogs.Remove(backlog);
        _observers.Remove(backlog);
        StopStallTimerIfUnblocked();
        var waitingCount = backlog.WaitingCount;
        backlog.ReleaseWaiting();
        CheckInvariants();
        return waitingCount;
    }

    /// <summary>Adds a frame to every active backlog whose filter matches. A lagging subscription is removed or misses the message.</summary>
    /// <param name="frame">The encoded message.</param>
    /// <param name="matches">Whether each filter matches, at the indexes passed to <see cref="Add"/>.</param>
    /// <param name="effects">Receives the writers to wake or disconnect.</param>
    /// <param name="usesReserve">Whether <see cref="WriteCycleCore"/> has admitted the message beyond the full backlogs.</param>
    /// <returns>The number of intended recipients. Zero means that the message is undelivered.</returns>
    public int Publish(SharedFrame frame, ReadOnlySpan<bool> matches, ref PublishEffects effects, bool usesReserve = false)
    {
        _delayBudget.Forgive(TimeSpan.FromTicks(Math.Max(FreeTicksPerMessage, frame.Length))); // one tick per byte is 10 MB per second
        _hasUsedReserve |= usesReserve;
        var matchCount = _observers.Count == 0 ? 0 : PublishToObservers(frame, matches, ref effects);
        for (var i = _activeBacklogs.Count - 1; i >= 0; i--)
        {
            var backlog = _activeBacklogs[i];
            var isMatch = backlog.FilterIndex == Backlog.NoFilter || matches[backlog.FilterIndex];
            backlog.RecordPublish(isMatch);
            if (!isMatch)
                continue;
            matchCount++;
            if ((IsLagging(backlog) && !usesReserve) || (_isBackpressureSuspended && !HasFreeSpace(backlog)))
            {
                backlog.RecordMissed();
                if (_policy == LagPolicy.Disconnect)
                {
                    _activeBacklogs.RemoveAt(i);
                    effects.AddWriterToDisconnect(backlog.Owner);
                }
                else
                {
                    effects.SkippedCount++;
                }

                continue;
            }

            if (backlog.Push(frame)) // true if the writer needs to be woken
                effects.AddWriterToWake(backlog);
        }

        CheckInvariants();
        return matchCount;
    }

    /// <summary>
    /// Returns whether a message for these subscriptions may be published, because at least one recipient has buffer space or all
    /// recipients have closed.
    /// </summary>
    public bool HasCapacityFor(List<Backlog> recipients)
    {
        var isBlocked = false;
        foreach (var backlog in recipients)
        {
            if (!_activeBacklogs.Contains(backlog))
                continue;
            if (HasFreeSpace(backlog))
                return true;
            isBlocked = true;
        }

        return !isBlocked;
    }

    /// <summary>Sets the recipients of the first queued send, which then determine backpressure. Null means all subscriptions.</summary>
    public void SetNextRecipients(List<Backlog>? recipients)
    {
        if (_nextRecipients == recipients)
            return;
        _nextRecipients = recipients;
        StopStallTimerIfUnblocked();
    }

    /// <summary>Adds a frame to selected backlogs, and disconnects lagging recipients. Requires <see cref="LagPolicy.Disconnect"/>.</summary>
    public void PublishTo(List<Backlog> recipients, SharedFrame frame, ref PublishEffects effects)
    {
        Invariant.Holds(_policy == LagPolicy.Disconnect);
        foreach (var recipient in recipients)
        {
            if (!_activeBacklogs.Contains(recipient))
                continue;
            if (IsLagging(recipient))
            {
                recipient.RecordMissed();
                _activeBacklogs.Remove(recipient);
                effects.AddWriterToDisconnect(recipient.Owner);
                continue;
            }

            if (recipient.Push(frame))
                effects.AddWriterToWake(recipient);
        }

        CheckInvariants();
    }

    /// <summary>Called after the transport has accepted a batch and the caller has released it.</summary>
    /// <returns>True if more messages are waiting.</returns>
    public bool OnBatchWritten(Backlog backlog, TimeSpan now)
    {
        var hasMore = backlog.OnBatchWritten();
        backlog.IsSlow &= hasMore;
        if (backlog.DropsOldest)
            DropOutdated(backlog, now);
        OnConsumerProgress(backlog, now);
        StopStallTimerIfUnblocked(now);
        CheckInvariants();
        return hasMore;
    }

    /// <summary>Records that a consumer is reading, so it is slow rather than stalled, even if the transport accepts no data yet.</summary>
    public void OnConsumerProgress(Backlog backlog, TimeSpan now)
    {
        backlog.RecordProgress(now);
        if (_isBackpressureSuspended && CanResumeBackpressure(backlog))
            _isBackpressureSuspended = false;
        CheckInvariants();
    }

    /// <summary>Starts the stall timer when a send waits or is rejected because the buffer is full.</summary>
    public void OnSenderBlocked(TimeSpan now)
    {
        if (HasCapacity)
            return;
        _blockedSince ??= now;
        _delayBudget.Update(now, isWaiting: _policy != LagPolicy.SlowProducer && _nextRecipients is null && IsAnyFree);
        _throttlingBudget.Update(now, isWaiting: true);
        CheckInvariants();
    }

    /// <summary>Returns true once each time that senders have waited for <see cref="ThrottlingReportDelay"/> longer than they have run.</summary>
    public bool TryReportThrottling(TimeSpan now)
    {
        if (!(now >= _throttlingBudget.ExhaustedAt))
            return false;
        _throttlingBudget.StopWaiting(now);
        _throttlingBudget.Forgive(ThrottlingReportDelay);
        return true;
    }

    /// <summary>
    /// Disconnects the stalled subscriptions once <see cref="StallDeadline"/> has passed. With the Skip policy, it instead suspends
    /// backpressure until a subscription makes progress (see <see cref="CanResumeBackpressure"/>). Also marks the subscriptions that have
    /// exhausted the delay budget as slow.
    /// </summary>
    public void OnStallCheck(TimeSpan now, ref PublishEffects effects)
    {
        HandleStall(now, ref effects);
        if (now >= _delayBudget.ExhaustedAt)
        {
            _delayBudget.StopWaiting(now);
            foreach (var backlog in _activeBacklogs)
                backlog.IsSlow |= !HasFreeSpace(backlog);
        }

        StopStallTimerIfUnblocked(now);
        CheckInvariants();
    }

    private int PublishToObservers(SharedFrame frame, ReadOnlySpan<bool> matches, ref PublishEffects effects)
    {
        var matchCount = 0;
        for (var i = _observers.Count - 1; i >= 0; i--)
        {
            var observer = _observers[i];
            if (observer.FilterIndex != Backlog.NoFilter && !matches[observer.FilterIndex])
                continue;
            matchCount++;
            while (observer is { DropsOldest: true, WaitingCount: > 0 } && IsExhausted(observer))
                observer.DropOldest();
            if (!observer.DropsOldest && IsExhausted(observer))
            {
                observer.RecordMissed();
                _observers.RemoveAt(i);
                effects.AddWriterToDisconnect(observer.Owner);
            }
            else if (observer.Push(frame))
            {
                effects.AddWriterToWake(observer);
            }
        }

        return matchCount;
    }

    private bool IsExhausted(Backlog observer) => WriteCycleCore.IsExhausted(new(observer, observer.Count, observer.Bytes), _bufferSize, _maxBufferedBytes);

    /// <summary>Keeps only the newest messages for a link that is slower than the stream, so that they do not age in the reserve.</summary>
    private void DropOutdated(Backlog observer, TimeSpan now)
    {
        observer.FullSince = HasFreeSpace(observer) ? null : observer.FullSince ?? now;
        while (now - observer.FullSince >= BurstTime && (observer.Count > _bufferSize || (observer.Count > 1 && observer.Bytes > _maxBufferedBytes)))
            observer.DropOldest();
    }

    private void HandleStall(TimeSpan now, ref PublishEffects effects)
    {
        if (StallDeadline is not { } deadline || now < deadline || _blockedSince is not { } blockedSince)
            return;
        if (_policy == LagPolicy.Skip)
        {
            _isBackpressureSuspended = true;
        }
        else
        {
            for (var i = _activeBacklogs.Count - 1; i >= 0; i--)
            {
                var backlog = _activeBacklogs[i];
                if (HasFreeSpace(backlog) || now < GetStallDeadline(backlog, blockedSince))
                    continue;
                _activeBacklogs.RemoveAt(i);
                effects.AddWriterToDisconnect(backlog.Owner);
            }
        }
    }

    private TimeSpan GetStallDeadline(Backlog backlog, TimeSpan blockedSince) =>
        (backlog.LastProgressAt > blockedSince ? backlog.LastProgressAt : blockedSince) + _stallTimeout;

    private bool IsAnyFree
    {
        get
        {
            foreach (var backlog in _activeBacklogs)
                if (HasFreeSpace(backlog))
                    return true;
            return false;
        }
    }

    private bool AllHaveFreeSpace
    {
        get
        {
            foreach (var backlog in _activeBacklogs)
                if (!HasFreeSpace(backlog))
                    return false;
            return true;
        }
    }

    /// <summary>
    /// Returns whether progress by this subscription turns backpressure back on. Progress by a subscription whose filter rarely matches is
    /// ignored, because the full subscriptions would immediately block senders again.
    /// </summary>
    private bool CanResumeBackpressure(Backlog backlog)
    {
        foreach (var other in _activeBacklogs)
            if (!HasFreeSpace(other) && backlog.MatchRate < other.MatchRate / 2)
                return false;
        return true;
    }

    private void StopStallTimerIfUnblocked(TimeSpan? now = null)
    {
        if (_blockedSince is null || !HasCapacity)
            return;
        _blockedSince = null;
        _delayBudget.StopWaiting(now);
        _throttlingBudget.StopWaiting(now);
    }

    private bool HasFreeSpace(Backlog backlog) =>
        backlog.Count == 0 || (backlog.Count < _bufferSize && backlog.Bytes < _maxBufferedBytes);

    /// <summary>
    /// Returns whether a backlog has reached twice the message or byte limit. The byte limit is ignored for a single message. Otherwise,
    /// one very large message would make every subscription except the fastest count as lagging.
    /// </summary>
    private bool IsLagging(Backlog backlog) =>
        backlog.Count >= 2L * _bufferSize || (backlog.Count > 1 && backlog.Bytes >= 2 * _maxBufferedBytes);

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(!_isBackpressureSuspended || _policy == LagPolicy.Skip, "only the Skip policy suspends backpressure on a stall");
        foreach (var backlog in _activeBacklogs)
            Invariant.Holds((backlog.Count <= 2L * _bufferSize || _hasUsedReserve) && backlog.MatchRate is >= 0 and <= 1);
    }
}
