using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <content>
/// Tells a poison message from an outage (docs/protocol/shared-failures.md#retries). Both make the handler throw, but only during an outage do the
/// other messages fail too. A failure is therefore a <i>strike</i> against its message only while the member succeeds with others.
/// </content>
internal sealed partial class MemberCore<T>
{
    /// <summary>A message is given up at this strike.</summary>
    public const int MaxStrikes = 4;

    /// <summary>After this many given-up messages in a row, a key is poisoned. Its backlog would otherwise grow faster than it is given up.</summary>
    public const int PoisonStreak = 2;

    public static readonly TimeSpan MaxRetryDelay = TimeSpan.FromSeconds(30);

    private const int MaxStreaks = 4096;

    /// <summary>How long the member must have been in doubt without a success before it reports that it is failing.</summary>
    private static readonly TimeSpan FailingDelay = TimeSpan.FromSeconds(2);

    /// <summary>A shorter outage of a component, such as an election, moves no keys.</summary>
    private static readonly TimeSpan UnreadyDelay = TimeSpan.FromSeconds(1);

    /// <summary>Retries that are due within this time are released together, because each release visits all blocked messages.</summary>
    private static readonly TimeSpan MinRetryInterval = TimeSpan.FromMilliseconds(5);

    private readonly List<Item> _failed = []; // the unfinished messages that have failed, and those that have ended since the last tick
    private readonly Dictionary<ulong, int> _streaks = []; // the given-up messages of each key since its last success; never enumerated
    private long _firstFailureCount; // the messages that have failed at least once
    private long _outlivedFailureCount; // how many of them had failed before a successful attempt started
    private long _newestSuccess; // the highest sequence number of a message that has succeeded
    private long _recoveryCount; // the messages that have succeeded in a retry
    private bool _isSucceeding; // no message has failed for the first time since the latest success
    private TimeSpan? _doubtingSince; // without a success
    private TimeSpan? _unreadySince;
    private MemberHealth _health;

    /// <summary>Records that a running message has failed at <see cref="Now"/>. Returns the outcome for <see cref="Finish"/>.</summary>
    public MessageOutcome OnAttemptFailed(Item item)
    {
        var link = item.Link;
        if (item.Failure is not { } failure)
        {
            item.Failure = failure = new Failure(++_firstFailureCount, isKeyPoisoned: _streaks.GetValueOrDefault(item.Key) >= PoisonStreak);
            _failed.Add(item);
            _isSucceeding &= failure.IsKeyPoisoned;
            if (link is { AcceptsReports: true, IsDiscarding: false })
                link.Failed.Add(item.Slot);
        }

        (failure.AttemptCount, failure.FailedAt) = (Math.Min(failure.AttemptCount, int.MaxValue - 2) + 1, Now);
        if (link is { IsClosed: true, IsDiscarding: true })
            return MessageOutcome.Failed; // its producer delivers it again
        if (limits.MaxAttempts > 0)
            return failure.AttemptCount < limits.MaxAttempts ? MessageOutcome.Failed : MessageOutcome.Skipped;

        // A message that has succeeded in a retry shows that the current failures can be temporary.
        if (failure.RecoveryCount != _recoveryCount)
            (failure.RecoveryCount, failure.StrikeCount) = (_recoveryCount, 0);
        if (!IsAtFault(item, failure) || (++failure.StrikeCount < MaxStrikes && !failure.IsKeyPoisoned))
            return MessageOutcome.Failed;
        if (_streaks.Count >= MaxStreaks)
            _streaks.Clear();
        if (_hasKey)
            _streaks[item.Key] = Math.Min(_streaks.GetValueOrDefault(item.Key) + 1, PoisonStreak);
        return MessageOutcome.Skipped;
    }

    private void OnSucceeded(Item item)
    {
        (_isSucceeding, _doubtingSince) = (true, null);
        _outlivedFailureCount = Math.Max(_outlivedFailureCount, item.FailureCountAtStart);
        _newestSuccess = Math.Max(_newestSuccess, item.Sequence);
        if (item.Failure is not null)
            _recoveryCount++;
        if (_streaks.Count > 0)
            _streaks.Remove(item.Key);
    }

    /// <summary>Returns whether the successes of other messages rule out an outage as the cause of a message's failures.</summary>
    private bool IsAtFault(Item item, Failure failure) =>
        _isSucceeding && (_outlivedFailureCount >= failure.Number || (failure.IsKeyPoisoned && _newestSuccess > item.Sequence));

    /// <summary>Makes the retries ready that are due, and returns the time of the next tick.</summary>
    private TimeSpan ReleaseRetries()
    {
        var nextAt = Now + TickInterval;
        _blocked.RemoveAll(item =>
        {
            var dueAt = item.Failure is { } failure ? failure.FailedAt + GetRetryDelay(item, failure) : TimeSpan.MaxValue;
            if (dueAt <= Now)
                _ready.Enqueue(item);
            else
                nextAt = TimeMath.Min(nextAt, TimeMath.Max(dueAt, Now + MinRetryInterval));
            return dueAt <= Now;
        });
        return nextAt;
    }

    private TimeSpan GetRetryDelay(Item item, Failure failure)
    {
        var (first, doublings) = (limits.RetryDelay, failure.AttemptCount - 1);
        if (limits.MaxAttempts == 0)
        {
            // The first success after an outage ends the long delays of all messages. Unlimited attempts always need a delay.
            (first, doublings) = (TimeMath.Max(first, TimeSpan.FromMilliseconds(1)), IsAtFault(item, failure) ? failure.StrikeCount : doublings);
        }

        return TimeMath.Min(first * (1 << Math.Min(doublings, 30)), MaxRetryDelay);
    }

    private void UpdateHealth(bool isNodeReady)
    {
        _failed.RemoveAll(static item => item.Failure is { IsOver: true });
        var isInDoubt = _failed.Exists(item => item.Failure is { } failure && !IsAtFault(item, failure));
        _doubtingSince = isInDoubt ? _doubtingSince ?? Now : null;
        _unreadySince = isNodeReady ? null : _unreadySince ?? Now;
        _health = Now - _unreadySince >= UnreadyDelay ? MemberHealth.Unready
            : Now - _doubtingSince >= FailingDelay ? MemberHealth.Failing
            : isInDoubt ? MemberHealth.InDoubt : MemberHealth.Working;
    }

    /// <summary>The failed attempts of one message on this member.</summary>
    /// <param name="number">The position in the order in which messages have first failed, from 1.</param>
    /// <param name="isKeyPoisoned">Whether the key's previous messages were given up.</param>
    internal sealed class Failure(long number, bool isKeyPoisoned)
    {
        public long Number => number;

        public bool IsKeyPoisoned => isKeyPoisoned;

        public int AttemptCount { get; set; }

        public int StrikeCount { get; set; }

        /// <summary>The member's number of successful retries, to which <see cref="StrikeCount"/> belongs.</summary>
        public long RecoveryCount { get; set; }

        public TimeSpan FailedAt { get; set; }

        /// <summary>Whether the message has left the member.</summary>
        public bool IsOver { get; set; }
    }
}
