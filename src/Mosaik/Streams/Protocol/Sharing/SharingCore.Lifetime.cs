using Mosaik.Networking;
using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol.Sharing;

/// <content>
/// Decides how long a subscription without members keeps its messages, and records the messages that it gives up
/// (docs/protocol/streams.md#a-subscription-without-members).
/// </content>
internal sealed partial class SharingCore
{
    /// <summary>How long messages must have waited for a member, while the producer was online, before the subscription may be retired.</summary>
    public static readonly TimeSpan RetirementTime = TimeSpan.FromMinutes(5);

    /// <summary>How long a subscription without members and messages is remembered, and counts the messages that it misses.</summary>
    public static readonly TimeSpan RetentionTime = TimeSpan.FromHours(1);

    /// <summary>The memory of a held message beside its payload. Without it, the byte limit would admit millions of small messages.</summary>
    private const int OverheadBytes = 700;

    /// <summary>The part of a returned member's pace that reduces its backlog. The writers get the remainder, so they never pause for the whole backlog.</summary>
    private const double CatchUpShare = 0.25;

    private TimeSpan _unusedSince;
    private TimeSpan? _unservedSince; // since when messages have waited for a member while the producer was online
    private (TimeSpan? UnservedSince, bool IsAbandoning) _beforeMembers; // restored if the members refuse the producer
    private TimeSpan? _refusedAt;
    private TimeSpan _lastProgressAt;
    private double _catchUpLimit; // the number of messages that the subscription may keep after a member has returned
    private bool _isStalled;
    private bool _isSilent; // it has members, but none of them answers
    private bool _hasProvisionalRule;

    /// <summary>The payload bytes of the unfinished messages.</summary>
    public long Bytes => _buffer.Bytes;

    public long AbandonedCount { get; private set; }

    /// <summary>The messages that were accepted and later given up. Each of them must fail a flush.</summary>
    public long LostCount { get; private set; }

    /// <summary>The highest position among the messages in <see cref="LostCount"/>, and the cause of the latest loss.</summary>
    public (long Position, AbandonCause Cause) LastLoss { get; private set; }

    /// <summary>Whether the subscription is retired, so that each new message is given up at once, until a member connects.</summary>
    public bool IsAbandoning { get; private set; }

    /// <summary>Whether the stream has a receiver outside this subscription. The driver sets it before each check.</summary>
    public bool HasOtherReceivers { get; set; }

    /// <summary>Whether a write or a flush waits for this subscription. The driver sets it before each check.</summary>
    public bool IsAwaited { get; set; }

    /// <summary>Whether only other nodes have reported the subscription, and no member has connected yet.</summary>
    public bool IsExpected => _hasProvisionalRule && _members.Count == 0;

    /// <summary>The time at which the driver may forget the subscription, or null while it has members or messages.</summary>
    public TimeSpan? ExpiresAt => _members.Count == 0 && Count == 0 ? _unusedSince + RetentionTime : null;

    /// <summary>Whether a message is accepted regardless of <see cref="SharingLimits.BufferSize"/>, so that an absent member pauses nobody.</summary>
    private bool HasRoomToHold => (_members.Count == 0 || (_isSilent && HasOtherReceivers) || Count < _catchUpLimit)
        && _buffer.Bytes + ((long)Count * OverheadBytes) < limits.MaxBufferedBytes;

    /// <summary>Marks a new subscription as reported by other nodes. Its rule must select every message, because the members' rule is unknown.</summary>
    public void Expect(TimeSpan now) => (_hasProvisionalRule, _unusedSince) = (true, now);

    /// <summary>Discards the messages of an expected subscription that turns out not to be this producer's. They are no loss.</summary>
    public void Dismiss() => AbandonAll(AbandonCause.RuleChanged);

    /// <summary>Records that a member still wants the messages, but cannot take them with its type.</summary>
    public void OnMismatch(TimeSpan now) => (_refusedAt, _unusedSince) = (now, now);

    /// <summary>Removes all members, and gives up all unfinished messages.</summary>
    public void Close()
    {
        foreach (var member in _members.ToArray())
            Remove(member, CloseCode.GracefulShutdown);
        AbandonAll(AbandonCause.Closed);
    }

    private void OnMemberAdded()
    {
        if (_members.Count == 1 || _isSilent)
            BeginCatchingUp();
        if (_members.Count == 1)
            _beforeMembers = (_unservedSince, IsAbandoning);
        (IsAbandoning, _unservedSince) = (false, null);
    }

    private void BeginCatchingUp() => (_isSilent, _catchUpLimit) = (false, Count > limits.BufferSize ? (double)Count + limits.BufferSize : 0);

    private void OnMemberGone(TimeSpan now) => (_unusedSince, _hasProvisionalRule) = (now, false);

    /// <summary>A refused member keeps retrying. Its attempts must neither postpone the retirement, nor end it.</summary>
    private void OnMemberRefused(bool isOnline, TimeSpan now)
    {
        OnMismatch(now);
        if (_members.Count > 0)
            return;
        _unservedSince = _beforeMembers.UnservedSince;
        if (_beforeMembers.IsAbandoning && isOnline)
            Retire();
    }

    /// <summary>Records that a member has finished messages, which are still in the buffer.</summary>
    private void OnProgress(TimeSpan now, int count)
    {
        (_lastProgressAt, _isStalled, _hasProvisionalRule, _beforeMembers) = (now, false, false, default);
        if (_isSilent)
            BeginCatchingUp();
        _catchUpLimit = Count - count >= limits.BufferSize ? _catchUpLimit - (count * CatchUpShare) : 0;
    }

    private void CheckLifetime(TimeSpan now, bool isOnline, bool hasAnsweringMember)
    {
        if (_isSilent && hasAnsweringMember)
            BeginCatchingUp();
        _isSilent = _members.Count > 0 && !hasAnsweringMember;

        // An offline producer has no other consumer, or its condition requires this subscription.
        _unservedSince = _members.Count == 0 && isOnline && Count > 0 ? _unservedSince ?? now : null;
        if (IsAwaited && now - _unservedSince >= RetirementTime)
        {
            _unusedSince = now; // the status must report the loss
            Retire();
        }

        _isStalled = now - OldestAcceptedAt >= limits.StallTimeout && now - _lastProgressAt >= limits.StallTimeout;
    }

    /// <summary>Gives a new message up if the subscription cannot keep it, and returns whether it has.</summary>
    private bool TryMiss(SharedFrame frame, ulong key, TimeSpan now)
    {
        // A retired subscription may have been removed on purpose, so it fails further flushes only while a member asks for its messages.
        if (IsAbandoning && now - _refusedAt < RetirementTime)
        {
            Abandon(_buffer.Add(frame, key, now), AbandonCause.NoMember);
            return true;
        }

        if (!IsAbandoning && !(limits.SkipsLagging && !HasRoomToHold && IsLagging(key)))
            return false;
        frame.AddReference();
        Report(frame, _members.Count == 0 ? AbandonCause.NoMember : AbandonCause.Lagging);
        return true;
    }

    private void Retire()
    {
        IsAbandoning = true;
        AbandonAll(AbandonCause.NoMember);
    }

    private void AbandonAll(AbandonCause cause)
    {
        while (_buffer.Oldest is { } entry)
            Abandon(entry, cause);
        Rebalance();
    }

    private void Abandon(SharedEntry entry, AbandonCause cause) => Abandon(_buffer.Remove(entry), entry.Position, cause);

    private void Abandon(SharedFrame frame, long position, AbandonCause cause)
    {
        if (cause == AbandonCause.RuleChanged && _hasProvisionalRule)
        {
            frame.Release(); // the members have never wanted it
            return;
        }

        (LostCount, LastLoss) = (LostCount + 1, (Math.Max(LastLoss.Position, position), cause));
        Report(frame, cause);
    }

    private void Report(SharedFrame frame, AbandonCause cause)
    {
        AbandonedCount++;
        Effects.Abandoned.Add((frame, cause));
    }
}
