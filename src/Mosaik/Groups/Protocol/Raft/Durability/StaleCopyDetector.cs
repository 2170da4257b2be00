using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>
/// In Majority mode, detects that a voter's data directory was restored from an outdated copy (docs/protocol/groups.md#stale-copies). Such a
/// member keeps its identity but has lost votes and acknowledged entries, which breaks Raft's guarantees. It cannot notice this by itself.
/// </summary>
/// <remarks>
/// Each voter with a disk therefore reports a watermark (its durable term and commit index) to its peers. On every new bond (connection), a
/// peer sends the last watermark back as a reminder. A member that is behind its own watermark stops. A report can be a heartbeat old, so
/// the leader also takes the voters' acknowledgements for watermarks.
/// </remarks>
internal sealed class StaleCopyDetector(RaftSettings settings, StepContext step, BondTable bonds, RaftLog log)
{
    private const int MaxWatermarks = 64;
    private const int MaxMessageBytes = 32;

    private readonly SortedDictionary<GroupMember, DurableWatermark> _watermarks = [];
    private IReadOnlyList<DurableWatermark>? _cachedWatermarkList;
    private DurableWatermark _lastSent;
    private TimeSpan _nextSendAt;

    private enum Kind : byte
    {
        Report = 0,
        Reminder = 1,
    }

    /// <summary>The highest watermarks of the other voters, ordered by member. The list is replaced when it changes.</summary>
    public IReadOnlyList<DurableWatermark> Watermarks => _cachedWatermarkList ??= [.. _watermarks.Values];

    private bool IsEnabled => settings.IsDurable; // a durable member persists its log on a disk

    /// <summary>Whether a member is known to have a disk. For a disconnected member, a recorded watermark proves that.</summary>
    public bool HasDisk(GroupMember member)
    {
        if (member == settings.Member)
            return settings.IsDurable;
        return bonds.Find(member) is { } bond ? bond.IsDurable : _watermarks.ContainsKey(member);
    }

    /// <summary>When <see cref="Advance"/> must send a changed watermark.</summary>
    public TimeSpan GetNextDeadline(Term term) => IsEnabled && GetLocalWatermark(term) != _lastSent ? _nextSendAt : TimeSpan.MaxValue;

    public void Restore(IReadOnlyList<DurableWatermark> watermarks)
    {
        foreach (var watermark in watermarks)
            _watermarks[watermark.Member] = watermark;
        _cachedWatermarkList = watermarks;
    }

    /// <summary>
    /// Sends the watermarks as the first messages on a new connection, so that a stale member stops before it responds to any request.
    /// </summary>
    public void OnBondUp(BondView bond, Term term)
    {
        if (!IsEnabled || !bond.IsDurable)
            return;
        if (bond.IsVoterOrStandby && _watermarks.TryGetValue(bond.Member, out var watermark))
            step.Send(bond, CreateFrame(Kind.Reminder, watermark));
        step.Send(bond, CreateFrame(Kind.Report, GetLocalWatermark(term)));
    }

    /// <summary>Raises the voters' watermarks to the committed entries that they have acknowledged to this leader.</summary>
    public void RecordAcknowledgements(ProgressTracker progress, Term term)
    {
        foreach (var voter in log.Configs.Current?.Members ?? [])
        {
            var index = Math.Min(progress.GetAcknowledgedIndex(voter), log.KnownCommit.Index.Value);
            if (index > 0 && _watermarks.ContainsKey(voter)) // only a voter with a disk has a watermark
                Record(new DurableWatermark(voter, term, new LogIndex(index)));
        }
    }

    public void Advance(Term term)
    {
        if (step.Now < GetNextDeadline(term))
            return;
        _lastSent = GetLocalWatermark(term);
        _nextSendAt = step.Now + settings.HeartbeatInterval;
        foreach (var bond in bonds)
        {
            if (bond.IsDurable)
                step.Send(bond, CreateFrame(Kind.Report, _lastSent));
        }
    }

    /// <summary>Handles a watermark or a reminder. Returns false on a protocol violation.</summary>
    public bool TryReceive(BondView bond, ReadOnlySpan<byte> message, Term term)
    {
        var reader = new PostcardReader(message[1..]);
        if (!IsEnabled || !bond.IsDurable)
            return false;
        if (!reader.TryReadByte(out var kind) || kind > (byte)Kind.Reminder)
            return false;
        if (!Term.TryRead(ref reader, out var reportedTerm) || !LogIndex.TryRead(ref reader, out var index))
            return false;
        if ((Kind)kind == Kind.Report)
        {
            if (bond.IsVoterOrStandby)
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

    private static SharedFrame CreateFrame(Kind kind, DurableWatermark watermark)
    {
        var frame = SharedFrame.Rent(MaxMessageBytes);
        var writer = RaftFrames.BeginMessage(frame, RaftMessageKind.DurableWatermark);
        writer.WriteByte((byte)kind);
        watermark.Term.Write(ref writer);
        watermark.Index.Write(ref writer);
        return RaftFrames.EndMessage(frame, ref writer);
    }

    // The current term is safe to report, because it is persisted before any frame is sent. Uncommitted entries are excluded, because they
    // may still be replaced.
    private DurableWatermark GetLocalWatermark(Term term) =>
        new(settings.Member, term, log.DurableIndex < log.Committed.Index ? log.DurableIndex : log.Committed.Index);

    private void Record(DurableWatermark watermark)
    {
        if (_watermarks.TryGetValue(watermark.Member, out var previous))
        {
            // A restarted member may report a lower commit index, so keep the maximum.
            var term = watermark.Term > previous.Term ? watermark.Term : previous.Term;
            var index = watermark.Index > previous.Index ? watermark.Index : previous.Index;
            watermark = new(watermark.Member, term, index);
            if (watermark == previous)
                return;
        }

        _watermarks[watermark.Member] = watermark;
        _cachedWatermarkList = null;
        if (_watermarks.Count > MaxWatermarks) // evict the lowest watermark, preferably of a member outside the voter set
            _watermarks.Remove(_watermarks.Values.MinBy(m => (log.Configs.Current?.Contains(m.Member) == true, m.Index)).Member);
    }
}
