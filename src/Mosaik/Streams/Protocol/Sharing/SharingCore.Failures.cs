using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <content>
/// Moves messages away from members that cannot finish them soon (docs/protocol/shared-failures.md). Each move starts with a <i>recall</i>: the
/// member returns the messages that it has not started, and gets no others until it has answered. A member of release 0.3 is never recalled.
/// </content>
internal sealed partial class SharingCore
{
    /// <summary>How long a message waits for a member that can read it.</summary>
    public static readonly TimeSpan UnreadableTime = TimeSpan.FromHours(1);

    /// <summary>Replaces <see cref="UnreadableTime"/> while the writers wait.</summary>
    public static readonly TimeSpan BlockingUnreadableTime = TimeSpan.FromMinutes(5);

    /// <summary>After this time, a message that keeps failing or blocks the writers degrades the status.</summary>
    public static readonly TimeSpan StuckTime = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan RecallInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MinRestTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MaxRestTime = TimeSpan.FromSeconds(30);

    /// <summary>A success of another member counts if it is at most this much older than the report that a member is failing.</summary>
    private static readonly TimeSpan SuccessMargin = TimeSpan.FromSeconds(1);

    /// <summary>After this time, a failing member also returns its keys to members that have had nothing to succeed with.</summary>
    private static readonly TimeSpan MaxFailingTime = TimeSpan.FromSeconds(10);

    private bool _mayHaveUnreadable;
    private bool _skipsUnreadable; // a message has waited in vain for a reader, and no member has joined since

    public SharingTrouble GetTrouble(TimeSpan now)
    {
        var resting = _members.Find(other => other.IsResting && (other.Health >= MemberHealth.Failing || now < other.RestsUntil));
        var trouble = new SharingTrouble(Stuck: null, resting is null ? null : (resting.Id, resting.Health == MemberHealth.Unready));
        if (FindStuck(now) is not { Member: { } member } entry)
            return trouble;
        var key = Rule.HasKey ? $" with the key {Rule.DescribeKey(entry.Frame.Payload.Span) ?? $"hash {entry.Key:x16}"}" : "";
        var cause = entry.UnreadableFor?.Contains(member) == true ? StuckCause.Unreadable : entry.FailedAt is null ? StuckCause.Hanging : StuckCause.Failing;
        return trouble with { Stuck = ($"message{key} on member {member.Id:N}", cause) };
    }

    /// <summary>Returns the oldest message that has failed for long, or else the oldest one of a full member that has long finished nothing.</summary>
    private SharedEntry? FindStuck(TimeSpan now)
    {
        var stalled = _active.FindAll(member => BlocksSenders(member) && now - member.AcknowledgedAt >= StuckTime);
        var old = _buffer.Enumerate().TakeWhile(entry => now - entry.AcceptedAt >= StuckTime).ToList();
        return old.Find(entry => now - entry.FailedAt >= StuckTime) ?? (stalled.Count == 0 || HasCapacity(hasOrdinaryConsumers: false)
            ? null
            : old.Find(entry => entry is { IsSent: true, Member: { } member } && (stalled.Contains(member) || member.IsResting)));
    }

    /// <summary>Handles a frame that only members after release 0.3 send.</summary>
    private bool TryHandleReport(SharedMember member, MemberFrame kind, ReadOnlySpan<byte> frame, int count, TimeSpan now)
    {
        if (!member.SendsReports || (kind == MemberFrame.Returned && !member.IsRecalled))
            return false;
        if (kind == MemberFrame.Status)
            return count == 2 && TryUpdateStatus(member, SharingWire.GetSlot(frame, 0), SharingWire.GetSlot(frame, 1), now);
        for (var i = 0; i < count; i++)
        {
            if (_buffer.FindSent(member, SharingWire.GetSlot(frame, i)) is not { } entry)
                return false; // the link closes, which routes all messages again
            if (kind == MemberFrame.Returned)
                (entry.IsSent, entry.DeliveryCount) = (false, entry.DeliveryCount - 1);
            else
                OnFailed(member, entry, isUnreadable: kind == MemberFrame.Unreadable, now);
        }

        if (kind == MemberFrame.Returned)
        {
            (member.IsRecalled, member.IsIsolating) = (count == SharingWire.MaxSlotsPerFrame, member.IsIsolating && count == 0);
            if (count > 0)
                Rebalance();
        }

        WakeIfReady(member);
        return true;
    }

    private bool TryUpdateStatus(SharedMember member, uint health, uint windowBytes, TimeSpan now)
    {
        if (health > (uint)MemberHealth.Unready || windowBytes == 0)
            return false;
        if (member.Health != (MemberHealth)health)
            (member.Health, member.HealthChangedAt) = ((MemberHealth)health, now);
        member.WindowBytes = Math.Min(windowBytes, SharingWire.WindowBytes);
        UpdateRest(member, now);
        WakeIfReady(member);
        return true;
    }

    private void OnFailed(SharedMember member, SharedEntry entry, bool isUnreadable, TimeSpan now)
    {
        entry.FailedAt ??= now;
        member.OnSurvived(entry);
        if (!isUnreadable || entry.UnreadableFor?.Contains(member) == true)
            return;
        entry.UnreadableFor?.RemoveAll(static other => other.Role == MemberRole.Removed);
        (entry.UnreadableFor ??= []).Add(member);
        _mayHaveUnreadable = true;
    }

    /// <summary>Applies the rules of this file. It is part of the regular check.</summary>
    private void CheckFailures(TimeSpan now)
    {
        UpdateRests(now);
        if (_mayHaveUnreadable)
            MoveUnreadable(now);
        var mostRoom = Rule.HasKey || _active.Count == 0 ? 0 : _active.Max(static member => member.Room);
        foreach (var member in _members)
        {
            // Without a key, the returned messages go to the members with the most room. A short backlog is not worth sending twice.
            var isOverloaded = !Rule.HasKey && mostRoom - member.Room > member.SentCount / 2 && now - OldestAcceptedAt >= RecallInterval;
            if ((member.IsResting || member.HasLostKeys || isOverloaded) && !(now - member.RecalledAt < RecallInterval))
                Recall(member, now);
            member.AcknowledgedAt ??= now;
            GrantReserve(member);
        }
    }

    private void UpdateRests(TimeSpan now)
    {
        foreach (var member in _members)
            UpdateRest(member, now);
    }

    /// <summary>Takes a member out of the routing while it is unready, or fails where another one succeeds.</summary>
    private void UpdateRest(SharedMember member, TimeSpan now)
    {
        var isUnwell = member.Health >= MemberHealth.Failing;
        if (member.IsResting && !isUnwell && now >= member.RestsUntil)
        {
            SetRole(member, MemberRole.Active);
            Rebalance();
        }
        else if (member.IsServing && isUnwell)
        {
            RestIfReplaceable(member, now);
        }
    }

    private void RestIfReplaceable(SharedMember member, TimeSpan now)
    {
        if (!_active.Exists(CanTakeOver))
            return;

        // An unready member knows when it has recovered, whereas a failing one finds out only by getting its keys again.
        if (member.Health == MemberHealth.Failing)
        {
            member.RestTime = TimeMath.Min(TimeMath.Max(MinRestTime, 2 * member.RestTime), MaxRestTime);
            member.RestsUntil = now + member.RestTime;
        }

        SetRole(member, MemberRole.Active, isResting: true);
        Rebalance();
        Recall(member, now);

        // A member of release 0.3 gives messages up during an outage, so it must have shown that there is none.
        bool CanTakeOver(SharedMember other) => other.Health < MemberHealth.Failing && (other.SucceededAt >= member.HealthChangedAt - SuccessMargin
            || (other.SendsReports && (member.Health == MemberHealth.Unready || now - member.HealthChangedAt >= MaxFailingTime)));
    }

    /// <summary>Recalls the messages that their member cannot read, if another member may, or if they have waited long enough.</summary>
    private void MoveUnreadable(TimeSpan now)
    {
        var unreadable = _buffer.Enumerate().Where(static entry => entry.UnreadableFor is not null).ToList();
        var limit = _skipsUnreadable ? TimeSpan.Zero : HasCapacity(hasOrdinaryConsumers: false) ? UnreadableTime : BlockingUnreadableTime;
        HashSet<ulong> expiredKeys = [];
        _mayHaveUnreadable = unreadable.Count > 0;
        foreach (var entry in unreadable)
        {
            if (entry is not { IsSent: true, Member: { } member, UnreadableFor: { } refusers } || !refusers.Contains(member))
                continue;
            if (FindOwner(entry.Key, refusers) is null)
            {
                if (now - entry.AcceptedAt < limit || _members.Exists(other => other.IsResting && !refusers.Contains(other)))
                    continue;
                (entry.IsLastChance, _skipsUnreadable) = (true, true);
                expiredKeys.Add(entry.Key);
            }

            Recall(member, now);
        }

        // The key's other messages have waited behind this one, and would otherwise need a recall each.
        if (Rule.HasKey && expiredKeys.Count > 0)
        {
            foreach (var entry in _buffer.Enumerate().Where(entry => expiredKeys.Contains(entry.Key) && now - entry.AcceptedAt >= limit))
                entry.IsLastChance = true;
        }
    }

    /// <summary>
    /// Lets one more message exceed the limits of a member that is in doubt, up to twice those limits. Its failing messages may have filled its
    /// buffer, and only the success of another message can show that they are at fault.
    /// </summary>
    private void GrantReserve(SharedMember member)
    {
        member.MayExceedBuffer = member.MayExceedWindow = member is { IsServing: true, Health: MemberHealth.InDoubt or MemberHealth.Failing };
        if (!member.MayExceedWindow)
            return;
        if (member.Ready.Count == 0 && member.Count / 2 < member.Rule.Request.Window && _unassigned.TryDequeue(out var next))
        {
            Assign(next, member);
            MakeReady(next);
        }

        WakeIfReady(member);
    }

    private void Recall(SharedMember member, TimeSpan now)
    {
        member.HasLostKeys = false;
        if (member is not { SendsReports: true, Role: MemberRole.Active, IsRecalled: false, SentCount: > 0 })
            return;
        (member.IsRecalled, member.RecalledAt, member.Request) = (true, now, member.IsResting ? ProducerFrame.RecallAll : ProducerFrame.Recall);
        WakeIfReady(member);
    }
}
