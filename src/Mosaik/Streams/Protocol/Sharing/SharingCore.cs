using System.Buffers;
using System.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>The options of a producer that apply to its shared subscriptions.</summary>
/// <param name="BufferSize">The number of unfinished messages at which a member is full.</param>
/// <param name="MaxBufferedBytes">The number of unfinished bytes at which a member is full.</param>
/// <param name="SkipsLagging">Whether a lagging member misses messages instead of delaying the writes.</param>
/// <param name="StallTimeout">How long writes wait for stalled members if lagging ones are skipped, or null for no limit.</param>
internal sealed record SharingLimits(int BufferSize, long MaxBufferedBytes, bool SkipsLagging, TimeSpan? StallTimeout);

/// <summary>
/// One producer's side of one shared subscription, without I/O (docs/protocol/streams.md#shared-subscriptions). It assigns each message to a member,
/// keeps the message until that member acknowledges it, and assigns it again if the member leaves or fails.
/// </summary>
/// <remarks>
/// This file has the members, SharingCore.Routing.cs has the assignment, SharingCore.Failures.cs has the recalls, and SharingCore.Lifetime.cs has the
/// time without members. The caller serializes all calls, and empties <see cref="Effects"/> after each of them.
/// </remarks>
internal sealed partial class SharingCore(SharingRule rule, SharingLimits limits)
{
    /// <summary>A message is given up after this many of its members have failed. Beyond <see cref="IsolationDeliveries"/>, it must have been alone.</summary>
    public const int MaxDeliveries = 20;

    /// <summary>
    /// After this many deliveries, messages are sent alone, and then in growing numbers until the next failure. That singles out one that crashes its members.
    /// </summary>
    public const int IsolationDeliveries = 3;

    private readonly SharedBuffer _buffer = new();
    private readonly List<SharedMember> _members = [];

    public string Name { get; } = rule.Request.Name;

    /// <summary>The key and filter of the current members, or of the last ones.</summary>
    public SharingRule Rule { get; private set; } = rule;

    public SharingEffects Effects { get; } = new();

    /// <summary>All members, oldest first.</summary>
    public IReadOnlyList<SharedMember> Members => _members;

    /// <summary>The number of unfinished messages.</summary>
    public int Count => _buffer.Count;

    public long AcceptedCount => _buffer.AddedCount;

    /// <summary>The number of messages from the start that are all finished or given up.</summary>
    public long FinishedPrefix => _buffer.RemovedPrefix;

    public TimeSpan? OldestAcceptedAt => _buffer.Oldest?.AcceptedAt;

    public SharedMember? OldestMember => _buffer.Oldest?.Member;

    public long RedeliveredCount { get; private set; }

    /// <summary>Adds a member. An earlier link of the same node has failed, even if this node has not noticed that yet.</summary>
    public void Add(SharedMember member)
    {
        if (_members.Find(other => other.Id == member.Id) is { } previous)
            Fail(previous, SharingWire.MemberReplaced);
        (member.Role, member.Notice) = (MemberRole.Waiting, ProducerFrame.Waiting);
        _members.Add(member);
        OnMemberAdded();
        Rebalance();
    }

    /// <summary>Removes a member whose link has closed. Its unacknowledged messages are delivered again.</summary>
    public void OnLinkClosed(SharedMember member, CloseCode reason, bool isOnline, TimeSpan now)
    {
        OnMemberGone(now);
        if (member.Role == MemberRole.Removed)
            return;
        if (reason == CloseCode.NotAllowed) // an access rule or an incompatible type is no sign that a message crashes its members
            Return(member, kept: []);
        Fail(member, code: null);
        Rebalance();
        if (reason == CloseCode.NotAllowed)
            OnMemberRefused(isOnline, now);
    }

    /// <summary>Handles a frame from a member. Returns false if it violates the protocol, in which case the driver must close the link.</summary>
    /// <param name="member">The member.</param>
    /// <param name="frame">The frame.</param>
    /// <param name="now">Monotonic time.</param>
    /// <param name="finished">An empty list for the messages that the member has finished. The driver must release each of them.</param>
    public bool TryHandle(SharedMember member, ReadOnlySpan<byte> frame, TimeSpan now, List<SharedFrame> finished)
    {
        if (!SharingWire.TryReadSlots(frame, out var kind, out var count))
            return false;
        if (member.Role == MemberRole.Removed)
            return true;
        var isValid = kind switch
        {
            MemberFrame.Acknowledgement => TryAcknowledge(member, frame, count, now, finished),
            MemberFrame.Leaving => TryLeave(member, frame, count),
            _ => TryHandleReport(member, kind, frame, count, now),
        };
        if (member is { Role: MemberRole.Leaving, SentCount: 0 })
        {
            OnMemberGone(now);
            Remove(member, CloseCode.Success);
            Rebalance();
        }

        CheckInvariants();
        return isValid;
    }

    /// <summary>Writes the frames that a member may get now, and returns the number of messages and their payload bytes.</summary>
    /// <param name="member">The member. If nothing is written, its writer sleeps until it appears in <see cref="SharingEffects.Woken"/>.</param>
    /// <param name="output">An empty buffer for the frames.</param>
    /// <param name="maxBytes">The size after which no further message is added.</param>
    public static (int Count, long Bytes) TakeBatch(SharedMember member, ArrayBufferWriter<byte> output, int maxBytes)
    {
        if (member.Request is { } request)
            SharingWire.WriteNotice(output, request);
        if (member.Notice is { } notice)
            SharingWire.WriteNotice(output, notice);
        (member.Request, member.Notice) = (null, null);
        var (count, bytes) = (0, 0L);
        while (output.WrittenCount < maxBytes && CanSendNext(member))
        {
            var entry = member.Ready.Dequeue();
            var payload = member.JsonConverter is { } converter ? converter.ToJson(entry.Frame.Payload.Span) : entry.Frame.Payload.Span;
            entry.SentBytes = payload.Length;
            if (entry.Frame.Trace is { } trace && member.SendsReports)
                SharingWire.WriteTrace(output, trace);
            if (entry.IsLastChance && member.SendsReports)
                SharingWire.WriteNotice(output, ProducerFrame.LastChance);
            SharingWire.WriteMessage(output, entry.Slot, entry.Key, payload, member.Rule.Request.MaxMessageBytes);
            (entry.IsSent, entry.DeliveryCount) = (true, entry.DeliveryCount + 1);
            (member.IsIsolating, member.MayExceedWindow) = (entry.IsSuspect && member.SuspectWindow == 1, false);
            (member.SentCount, member.SentBytes) = (member.SentCount + 1, member.SentBytes + payload.Length);
            (count, bytes) = (count + 1, bytes + payload.Length);
        }

        member.IsIdle = output.WrittenCount == 0;
        return (count, bytes);
    }

    /// <summary>Removes failed members, and applies the time limits. The driver calls it regularly while messages are unfinished.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="isOnline">Whether the producer accepts writes. An offline producer keeps its messages without a time limit.</param>
    /// <param name="getState">Asks the failure detector about a member.</param>
    public void Check(TimeSpan now, bool isOnline, Func<SharedMember, PeerState> getState)
    {
        var states = _members.ConvertAll(member => (Member: member, State: getState(member)));

        // If no member answers, this node may be the one that is cut off, and a silent member is the best chance for the messages.
        var hasSuccessor = states.Exists(static item => item is { State: PeerState.Answering, Member.Role: not MemberRole.Leaving });
        foreach (var (member, state) in states)
        {
            if (state == PeerState.Exited || (state == PeerState.Silent && hasSuccessor))
                Fail(member, SharingWire.MemberReplaced);
        }

        if (_members.Count < states.Count)
        {
            OnMemberGone(now);
            Rebalance();
        }

        CheckFailures(now);
        CheckLifetime(now, isOnline, hasAnsweringMember: states.Exists(static item => item.State == PeerState.Answering));
    }

    private static bool CanSendNext(SharedMember member)
    {
        if (member.IsRecalled || !member.Ready.TryPeek(out var next))
            return false;
        var shift = member.MayExceedWindow ? 1 : 0;
        return member.SentCount == 0 || (member.SentCount >> shift < member.Rule.Request.Window && member.SentBytes >> shift < member.WindowBytes
            && !member.IsIsolating && (next.DeliveryCount < IsolationDeliveries || member.SentCount < member.SuspectWindow));
    }

    private bool TryAcknowledge(SharedMember member, ReadOnlySpan<byte> frame, int count, TimeSpan now, List<SharedFrame> finished)
    {
        for (var i = 0; i < count; i++)
        {
            var slot = SharingWire.GetSlot(frame, i);
            if (_buffer.FindSent(member, slot & ~SharingWire.SkippedFlag) is not { } entry)
                return false;
            if (i == 0)
            {
                OnProgress(now, count);
                (member.FinishedCount, member.AcknowledgedAt) = (member.FinishedCount + count, now);
            }

            member.OnSurvived(entry);
            var message = Finish(member, entry);
            if ((slot & SharingWire.SkippedFlag) != 0)
                Abandon(message, entry.Position, AbandonCause.Skipped);
            else
                finished.Add(message);
        }

        if (finished.Count > 0)
            (member.SucceededAt, member.RestTime) = (now, member.IsResting ? member.RestTime : TimeSpan.Zero);
        WakeIfReady(member);
        return true;
    }

    private bool TryLeave(SharedMember member, ReadOnlySpan<byte> frame, int count)
    {
        HashSet<SharedEntry> kept = [];
        for (var i = 0; i < count; i++)
        {
            if (_buffer.FindSent(member, SharingWire.GetSlot(frame, i)) is not { } entry)
                return false;
            kept.Add(entry);
        }

        Return(member, kept);
        SetRole(member, MemberRole.Leaving);
        Rebalance();
        return true;
    }

    /// <summary>Marks a member's messages as unsent, without counting their delivery.</summary>
    private void Return(SharedMember member, HashSet<SharedEntry> kept)
    {
        foreach (var entry in _buffer.Enumerate().Where(entry => entry.IsSent && entry.Member == member && !kept.Contains(entry)))
            (entry.IsSent, entry.DeliveryCount) = (false, entry.DeliveryCount - 1);
    }

    /// <summary>Removes a member, and marks its messages as unsent. <see cref="Rebalance"/> must follow.</summary>
    private void Fail(SharedMember member, CloseCode? code)
    {
        Remove(member, code);
        if (member.SentCount > 0)
            _members.ForEach(static other => other.SuspectWindow = 1);
        foreach (var entry in _buffer.Enumerate().Where(entry => entry.IsSent && entry.Member == member))
        {
            entry.IsSent = false;
            if (member.IsIsolating && ++entry.CrashCount >= MaxDeliveries - IsolationDeliveries)
                Abandon(entry, AbandonCause.TooManyDeliveries);
            else
                RedeliveredCount++;
        }
    }

    private void Remove(SharedMember member, CloseCode? code)
    {
        SetRole(member, MemberRole.Removed);
        _members.Remove(member);
        member.Ready.Clear();
        if (code is { } reason)
            Effects.Closed.Add((member, reason));
    }

    private void SetRole(SharedMember member, MemberRole role, bool isResting = false)
    {
        // A key returns to a member only if another member stops serving, so only this change outdates the others' state.
        if (_active.Remove(member))
            StartNewGeneration();
        _members.ForEach(static other => other.FinishedCount = 0);
        (member.Role, member.IsResting) = (role, isResting);
        member.Notice = member.IsServing ? ProducerFrame.NewGeneration : null;
        if (!member.IsServing)
            return;
        foreach (var other in _active)
            other.HasLostKeys |= Rule.HasKey && other.SentCount > 0;
        _active.Add(member);
    }

    private void StartNewGeneration()
    {
        foreach (var other in _active)
            other.Notice = ProducerFrame.NewGeneration;
    }

    private void WakeIfReady(SharedMember member)
    {
        if (!member.IsIdle || (member is { Notice: null, Request: null } && !CanSendNext(member)))
            return;
        member.IsIdle = false;
        Effects.Woken.Add(member);
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(_keys.Count <= Count, "only the keys of unfinished messages take memory");
        Invariant.Holds(!IsAbandoning || (_members.Count == 0 && Count == 0));
        var assignedCount = 0;
        foreach (var member in _members)
        {
            assignedCount += member.Count;
            Invariant.Holds(member.SentCount <= 2L * member.Rule.Request.Window && member.SentCount + member.Ready.Count <= member.Count);
            Invariant.Holds(member.IsServing || member.Count == member.SentCount, "only a serving member gets new messages");
        }

        Invariant.Holds(assignedCount + _unassigned.Count == Count, "each message has one place");
    }
}
