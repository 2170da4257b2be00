using System.Runtime.InteropServices;
using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol.Sharing;

/// <content>
/// Assigns messages to members, and applies backpressure. A key's <i>owner</i> is the active member with the highest score. Its <i>holder</i> is the
/// member that has its earlier unfinished messages. While the two differ, the key's later messages wait here, which keeps them in order.
/// </content>
internal sealed partial class SharingCore
{
    private readonly List<SharedMember> _active = []; // without those that rest
    private readonly Dictionary<ulong, KeyState> _keys = []; // never enumerated
    private readonly Queue<SharedEntry> _unassigned = new(); // no member is active, or no member has room for a message without a key
    private int _nextTurn;

    /// <summary>Returns whether the next message may be accepted now. If not, its sender must wait.</summary>
    /// <param name="hasOrdinaryConsumers">Whether ordinary consumers set the pace of a producer that skips lagging members.</param>
    public bool HasCapacity(bool hasOrdinaryConsumers)
    {
        if (HasRoomToHold || (limits.SkipsLagging && (hasOrdinaryConsumers || _isStalled)))
            return true;
        if (!Rule.HasKey || _active.Count == 0)
        {
            return !IsFull(Count, _buffer.Bytes, Math.Max(1, _active.Count))
                || (_active.Exists(static member => member.MayExceedBuffer) && !IsFull(Count, _buffer.Bytes, 2 * _active.Count));
        }

        var fullCount = 0;
        foreach (var member in CollectionsMarshal.AsSpan(_active))
            fullCount += IsFull(member) && (!member.MayExceedBuffer || IsFull(member.Count, member.Bytes, buffers: 2)) ? 1 : 0;
        return limits.SkipsLagging ? fullCount < _active.Count : fullCount == 0;
    }

    /// <summary>Returns whether the senders wait for this member while there is no capacity.</summary>
    public bool BlocksSenders(SharedMember member) => member.IsServing && (!Rule.HasKey || IsFull(member));

    /// <summary>Accepts a message that <see cref="Rule"/> has selected. The caller keeps its reference to the frame.</summary>
    public void Publish(SharedFrame frame, ulong key, TimeSpan now)
    {
        if (TryMiss(frame, key, now))
            return;
        if (_active.Count < _members.Count) // a subscription that keeps up is rarely checked
            UpdateRests(now);
        var entry = _buffer.Add(frame, key, now);
        Route(entry);
        if (Rule.HasKey)
            entry.Member?.MayExceedBuffer = false;
        else
            _active.ForEach(static member => member.MayExceedBuffer = false);
        CheckInvariants();
    }

    private bool IsFull(SharedMember member) => member.Count >= limits.BufferSize || member.Bytes >= limits.MaxBufferedBytes;

    private bool IsFull(int count, long bytes, int buffers) => count / buffers >= limits.BufferSize || bytes / buffers >= limits.MaxBufferedBytes;

    private bool IsLagging(ulong key) => Rule.HasKey && FindOwner(key) is { } owner
        ? IsFull(owner.Count, owner.Bytes, buffers: 2)
        : IsFull(Count, _buffer.Bytes, 2 * Math.Max(1, _active.Count));

    /// <summary>Activates the members that may share now, and assigns all unsent messages again, in the order of their writes.</summary>
    private void Rebalance()
    {
        if (_members.Count > 0 && _members.TrueForAll(member => !member.Rule.IsSameAs(Rule)))
            ChangeRule(_members[0].Rule);
        foreach (var member in _members.Where(member => member.Role == MemberRole.Waiting && member.Rule.IsSameAs(Rule)))
            SetRole(member, MemberRole.Active);
        if (_active.Count == 0) // a member that may fail is better than none
            _members.FindAll(static member => member.IsResting).ForEach(member => SetRole(member, MemberRole.Active));
        foreach (var member in _members)
        {
            member.Ready.Clear();
            (member.Count, member.Bytes, member.SentCount, member.SentBytes) = (0, 0, 0, 0);
        }

        _keys.Clear();
        _unassigned.Clear();
        foreach (var entry in _buffer.Enumerate().Where(static entry => entry.IsSent))
        {
            var member = entry.Member!; // a sent message has a member
            Assign(entry, member);
            (member.SentCount, member.SentBytes) = (member.SentCount + 1, member.SentBytes + entry.SentBytes);
            if (Rule.HasKey)
                GetKeyState(entry, holder: member).Count++;
        }

        foreach (var entry in _buffer.Enumerate().Where(static entry => !entry.IsSent))
            Route(entry);
        _members.ForEach(WakeIfReady);
        CheckInvariants();
    }

    // No message is sent at this point, because all members with the previous rule are gone.
    private void ChangeRule(SharingRule next)
    {
        Rule = next;
        foreach (var entry in _buffer.Enumerate())
        {
            if (next.TrySelectEncoded(entry.Frame.Payload.Span, out var key))
                entry.Key = key;
            else
                Abandon(entry, AbandonCause.RuleChanged);
        }
    }

    private void Route(SharedEntry entry)
    {
        entry.Member = null;
        if (Rule.HasKey && _active.Count > 0)
        {
            ref var key = ref GetKeyState(entry, holder: null);
            Assign(entry, key.Owner!); // an active member exists
            if (key.Holder == key.Owner)
            {
                key.Count++;
                MakeReady(entry);
            }
            else
            {
                (key.Waiting ??= []).Add(entry);
            }
        }
        else if (((entry.UnreadableFor is { } refusers ? FindOwner((ulong)entry.Position, refusers) : null) ?? FindMostRoom()) is { } member)
        {
            Assign(entry, member);
            MakeReady(entry);
        }
        else
        {
            _unassigned.Enqueue(entry);
        }
    }

    /// <summary>Removes an acknowledged message, releases the messages that have waited for it, and returns its frame.</summary>
    private SharedFrame Finish(SharedMember member, SharedEntry entry)
    {
        var (key, bytes) = (entry.Key, entry.Bytes);
        (member.Count, member.Bytes) = (member.Count - 1, member.Bytes - bytes);
        (member.SentCount, member.SentBytes) = (member.SentCount - 1, member.SentBytes - entry.SentBytes);
        if (Rule.HasKey)
        {
            ReleaseKey(key);
        }
        else if (member.IsServing && member.Room > 0 && _unassigned.TryDequeue(out var next))
        {
            Assign(next, member);
            MakeReady(next);
        }

        return _buffer.Remove(entry);
    }

    private void ReleaseKey(ulong hash)
    {
        ref var key = ref CollectionsMarshal.GetValueRefOrNullRef(_keys, hash);
        if (--key.Count > 0)
            return;
        if (key.Waiting is not { } waiting)
        {
            _keys.Remove(hash);
            return;
        }

        (key.Holder, key.Count, key.Waiting) = (key.Owner, waiting.Count, null);
        waiting.ForEach(MakeReady);
    }

    private static void Assign(SharedEntry entry, SharedMember member)
    {
        entry.Member = member;
        (member.Count, member.Bytes) = (member.Count + 1, member.Bytes + entry.Bytes);
    }

    private void MakeReady(SharedEntry entry)
    {
        var member = entry.Member!; // the caller has assigned the message
        member.Ready.Enqueue(entry);
        WakeIfReady(member);
    }

    /// <summary>Returns the state of a message's key. If the key's oldest message is unreadable, the key belongs to a member that may read it.</summary>
    private ref KeyState GetKeyState(SharedEntry entry, SharedMember? holder)
    {
        ref var key = ref CollectionsMarshal.GetValueRefOrAddDefault(_keys, entry.Key, out var exists);
        if (exists)
            return ref key;
        key.Owner = FindOwner(entry.Key);
        if (entry.UnreadableFor is { } refusers && FindOwner(entry.Key, refusers) is { } reader && reader != key.Owner)
        {
            key.Owner = reader;
            StartNewGeneration(); // the key returns although the members are unchanged
        }

        key.Holder = holder ?? key.Owner;
        return ref key;
    }

    /// <summary>Returns the member with the highest score, or null if there is none.</summary>
    /// <param name="key">The key's hash.</param>
    /// <param name="refusers">The members that cannot read a message. Members of release 0.3 are then excluded too, because they would skip it.</param>
    private SharedMember? FindOwner(ulong key, List<SharedMember>? refusers = null)
    {
        (SharedMember? Member, ulong Score) best = (null, 0);
        foreach (var member in CollectionsMarshal.AsSpan(_active))
        {
            if (refusers is not null && (!member.SendsReports || refusers.Contains(member)))
                continue;
            var score = Rendezvous.GetScore(key, member.Hash);
            if (best.Member is null || score > best.Score)
                best = (member, score);
        }

        return best.Member;
    }

    /// <summary>Returns the active member with the most room in its window, or null if none has room. Equal members take turns.</summary>
    private SharedMember? FindMostRoom()
    {
        (int Index, int Room) best = (0, 0);
        for (var i = 0; i < _active.Count; i++)
        {
            var index = (_nextTurn + i) % _active.Count;
            var room = _active[index].Room;
            if (room > best.Room)
                best = (index, room);
        }

        if (best.Room == 0)
            return null;
        _nextTurn = best.Index + 1;
        return _active[best.Index];
    }

    [StructLayout(LayoutKind.Auto)]
    private struct KeyState
    {
        public SharedMember? Owner;
        public SharedMember? Holder;

        /// <summary>The number of unfinished messages that are sent to the holder or ready for it.</summary>
        public int Count;

        /// <summary>The messages for the owner that wait until the holder has finished.</summary>
        public List<SharedEntry>? Waiting;
    }
}
