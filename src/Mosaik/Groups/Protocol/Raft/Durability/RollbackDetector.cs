using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>
/// Detects, in Majority mode, that a data directory was restored from an outdated copy. The restored member keeps its identity but has lost
/// votes and acknowledged entries, and cannot notice this by itself. Each voter with a disk therefore reports a watermark (its durable term
/// and commit index) to its peers. On every new connection, a peer sends the last watermark back as a reminder
/// (docs/protocol/groups.md#stale-copies).
/// </summary>
internal sealed class RollbackDetector(RaftSettings settings, StepContext step, BondTable bonds, RaftLog log)
{
    private const int MaxMarks = 64;
    private const int MaxMessage = 32;

    private readonly SortedDictionary<GroupMember, DurableWatermark> _marks = [];
    private IReadOnlyList<DurableWatermark>? _list;
    private DurableWatermark _lastSent;
    private TimeSpan _nextAt;

    private enum Kind : byte
    {
        Report = 0,
        Reminder = 1,
    }

    /// <summary>The highest watermarks of the other voters, ordered by member. The list is replaced when it changes.</summary>
    public IReadOnlyList<DurableWatermark> Watermarks => _list ??= [.. _marks.Values];

    private bool IsEnabled => settings.IsDurable;

    public bool HasDisk(GroupMember member) => member == settings.Member
        ? IsEnabled
        : bonds.Find(member) is { } bond ? bond.IsDurable : _marks.ContainsKey(member);

    /// <summary>When <see cref="Advance"/> must send a changed watermark.</summary>
    public TimeSpan NextDeadline(Term term) => IsEnabled && Own(term) != _lastSent ? _nextAt : TimeSpan.MaxValue;

    public void Restore(IReadOnlyList<DurableWatermark> marks)
    {
        foreach (var mark in marks)
            _marks[mark.Member] = mark;
        _list = marks;
    }

    /// <summary>
    /// Sends the watermarks as the first messages on a new connection, so that a stale member stops before it responds to any request.
    /// </summary>
    public void OnBondUp(BondView bond, Term term)
    {
        if (!IsEnabled || !bond.IsDurable)
            return;
        if (bond.IsVoter && _marks.TryGetValue(bond.Member, out var mark))
            step.Send(bond, FrameOf(Kind.Reminder, mark));
        step.Send(bond, FrameOf(Kind.Report, Own(term)));
    }

    public void Advance(Term term)
    {
        if (step.Now < NextDeadline(term))
            return;
        (_lastSent, _nextAt) = (Own(term), step.Now + settings.HeartbeatInterval);
        foreach (var bond in bonds)
        {
            if (bond.IsDurable)
                step.Send(bond, FrameOf(Kind.Report, _lastSent));
        }
    }

    /// <summary>Handles a watermark or a reminder. Returns false on a protocol violation.</summary>
    public bool TryReceive(BondView bond, ReadOnlySpan<byte> message, Term term)
    {
        var reader = new PostcardReader(message[1..]);
        if (!IsEnabled || !bond.IsDurable || !reader.TryReadByte(out var kind) || kind > (byte)Kind.Reminder
            || !Term.TryRead(ref reader, out var reportedTerm) || !LogIndex.TryRead(ref reader, out var index))
            return false;
        if ((Kind)kind == Kind.Report)
        {
            if (bond.IsVoter)
                Record(new DurableWatermark(bond.Member, reportedTerm, index));
        }
        else if (term < reportedTerm || log.Last.Index < index)
        {
            log.StopAsStaleRestore(
                $"{bond.Peer:S} has seen this member at term {reportedTerm} and entry {index}, but its directory has term "
                    + $"{term} and entry {log.Last.Index}");
        }

        return true;
    }

    private static SharedFrame FrameOf(Kind kind, DurableWatermark mark)
    {
        var frame = SharedFrame.Rent(MaxMessage);
        var writer = RaftFrames.Begin(frame, RaftMessageKind.DurableWatermark);
        writer.WriteByte((byte)kind);
        mark.Term.Write(ref writer);
        mark.Index.Write(ref writer);
        return RaftFrames.Seal(frame, ref writer);
    }

    // The current term is safe to report, because it is persisted before any frame is sent. Uncommitted entries are excluded, because they
    // may still be replaced.
    private DurableWatermark Own(Term term) => new(settings.Member, term, log.Stored < log.Committed.Index ? log.Stored : log.Committed.Index);

    private void Record(DurableWatermark mark)
    {
        if (_marks.TryGetValue(mark.Member, out var known))
        {
            // A restarted member may report a lower commit index, so keep the maximum.
            mark = new(mark.Member, mark.Term > known.Term ? mark.Term : known.Term, mark.Index > known.Index ? mark.Index : known.Index);
            if (mark == known)
                return;
        }

        (_marks[mark.Member], _list) = (mark, null);
        if (_marks.Count > MaxMarks)
            _marks.Remove(_marks.Values.MinBy(m => (log.Configs.Current?.Contains(m.Member) == true, m.Index)).Member);
    }
}
