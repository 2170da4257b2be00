using Mosaik.Networking;
using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol.Sharing;

/// <content>Decides how long a subscription without members keeps its messages, and records the messages that it gives up.</content>
internal sealed partial class SharingCore
{
    /// <summary>How long a subscription without members and messages is remembered, and counts the messages that it misses.</summary>
    public static readonly TimeSpan RetentionTime = TimeSpan.FromHours(1);

    private TimeSpan _lastMemberLeftAt;
    private TimeSpan? _unservedSince; // since when messages have waited for a member while the producer was online
    private TimeSpan _lastProgressAt;
    private bool _isStalled;
    private bool _isVacant;
    private bool _isUnproven = true; // no member has finished a message since the subscription was new or abandoning

    /// <summary>The payload bytes of the unfinished messages.</summary>
    public long Bytes => _buffer.Bytes;

    public long AbandonedCount { get; private set; }

    /// <summary>Whether the subscription has lacked members for so long that each new message is given up at once.</summary>
    public bool IsAbandoning { get; private set; }

    /// <summary>The time at which the driver may forget the subscription, or null while it has members or messages.</summary>
    public TimeSpan? ExpiresAt => _members.Count == 0 && Count == 0 ? _lastMemberLeftAt + RetentionTime : null;

    private bool HasRoomToHold => _isVacant && Count == 0;

    /// <summary>Removes all members, and gives up all unfinished messages.</summary>
    public void Close()
    {
        foreach (var member in _members.ToArray())
            Remove(member, CloseCode.GracefulShutdown);
        AbandonAll(AbandonCause.Closed);
    }

    private void OnMemberAdded() => (IsAbandoning, _unservedSince) = (false, null);

    private void OnMemberGone(TimeSpan now) => _lastMemberLeftAt = now;

    /// <summary>A refused member keeps retrying, and each attempt would otherwise block the other consumers again.</summary>
    private void OnMemberRefused(bool isOnline)
    {
        if (_isUnproven && isOnline && _members.Count == 0)
            StartAbandoning();
    }

    /// <summary>Records that a member has finished a message.</summary>
    private void OnProgress(TimeSpan now) => (_lastProgressAt, _isStalled, _isUnproven) = (now, false, false);

    private void CheckLifetime(TimeSpan now, bool isOnline, bool hasAnsweringMember)
    {
        _isVacant = !hasAnsweringMember;
        _unservedSince = _members.Count == 0 && isOnline && Count > 0 ? _unservedSince ?? now : null;
        if (now - _unservedSince >= limits.StallTimeout)
            StartAbandoning();
        _isStalled = now - OldestAcceptedAt >= limits.StallTimeout && now - _lastProgressAt >= limits.StallTimeout;
    }

    /// <summary>Gives a new message up if the subscription cannot keep it, and returns whether it has.</summary>
    private bool TryMiss(SharedFrame frame, ulong key)
    {
        if (!IsAbandoning && !(limits.SkipsLagging && IsLagging(key)))
            return false;
        frame.AddReference();
        Abandon(frame, AcceptedCount, IsAbandoning ? AbandonCause.NoMember : AbandonCause.Lagging);
        return true;
    }

    private void StartAbandoning()
    {
        (IsAbandoning, _isUnproven) = (true, true);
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
        AbandonedCount++;
        LastAbandonedPosition = Math.Max(LastAbandonedPosition, position);
        Effects.Abandoned.Add((frame, cause));
    }

    private long LastAbandonedPosition { get; set; }
}
