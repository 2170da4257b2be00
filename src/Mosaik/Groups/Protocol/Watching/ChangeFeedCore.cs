using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Watching;

/// <summary>
/// Retains a member's most recently applied commands, and decides what follows a reader's checkpoint: a command, a gap, or nothing yet
/// (docs/protocol/groups.md#change-feed). It knows no readers, so they cannot delay the group or increase its memory use.
/// </summary>
/// <param name="maxCommands">The maximum number of retained commands.</param>
/// <param name="maxBytes">The maximum size of the retained commands. The newest command is retained even if it is larger.</param>
/// <param name="appliesWholeLog">
/// Whether every member applies the log from its start, because the group has no snapshots. A command's digest then covers all earlier
/// commands too. That identifies the log even in a group with Rust members, where terms do not.
/// </param>
internal sealed class ChangeFeedCore(int maxCommands, long maxBytes, bool appliesWholeLog)
{
    private readonly List<Entry> _entries = []; // in log order; the slots before _first are evicted and empty
    private int _first;
    private Entry _floor; // the last evicted command or the loaded snapshot; every later command is retained
    private FeedView? _view; // null from a change of the log until the next Publish

    public int Count => _entries.Count - _first;

    public long Bytes { get; private set; }

    /// <summary>Retains an applied command. Readers receive it after the next <see cref="Publish"/>.</summary>
    public void Append(LogCursor position, byte[] command, object? reply)
    {
        var previous = GetEntryBefore(_entries.Count);
        Invariant.Holds(position.Index > previous.Position.Index);
        _entries.Add(new Entry(position, ComputeDigest(appliesWholeLog ? previous.Digest : 0, position.Index, command), command, reply));
        Bytes += command.Length;
        while (Count > maxCommands || (Bytes > maxBytes && Count > 1))
            EvictOldest();
    }

    /// <summary>Drops all commands, because the state machine was reset (zero) or has loaded the snapshot at a position.</summary>
    public void Restart(LogCursor position)
    {
        _entries.Clear();
        (_first, Bytes) = (0, 0);
        _floor = new Entry(position, Digest: 0, Command: null, Reply: null);
        _view = null;
    }

    /// <summary>Records the status that the member has published. Returns whether a waiting reader may now get another result.</summary>
    public bool Publish(FeedView view)
    {
        var hasChanged = _view != view;
        _view = view;
        return hasChanged;
    }

    /// <summary>Returns the item after a checkpoint, or null if the reader must wait for the next <see cref="Publish"/>.</summary>
    public FeedItem? Read(GroupCheckpoint after)
    {
        // In Available mode, an offline member may not know its lineage yet, or may be about to roll back.
        if (_view is not { } view || !(view.IsOnline || view.RequiresQuorum) || _floor.Position.Index > view.Applied.Index)
            return null;

        var index = after.Position.Index;
        if (index > view.Applied.Index)
            return CanStillReach(after, view) ? null : ReportGap(view);
        if (index < _floor.Position.Index)
            return ReportGap(view);

        var slot = FindSlotAfter(index);
        Entry? next = slot < _entries.Count && _entries[slot].Position.Index <= view.Applied.Index ? _entries[slot] : null;
        if (!index.IsZero && !IsInLog(after, GetEntryBefore(slot), next?.Position.Term ?? view.Applied.Term, view))
            return ReportGap(view);
        return next is { } entry ? CreateItem(entry, view) : null;
    }

    /// <summary>Whether this member may yet apply the entry of a checkpoint that is ahead of it.</summary>
    private static bool CanStillReach(GroupCheckpoint checkpoint, FeedView view)
    {
        var (term, index) = checkpoint.Position;
        var logId = view.GetLogId(term);
        if (view.Applied.Term > term || (logId != 0 && checkpoint.LogId != 0 && logId != checkpoint.LogId))
            return false;
        if (index <= view.LastLogIndex)
            return true;

        // With a quorum, a leader has every committed entry up to its own term, whereas an online follower can still lack some. In Available
        // mode, an online member has its leader's log, so only entries of the current term can be in flight.
        return view.RequiresQuorum ? !view.IsLeader || view.Term < term : !view.IsLeader && view.Term == term;
    }

    private static FeedItem CreateItem(Entry entry, FeedView view)
    {
        var position = entry.Position;
        var checkpoint = position.Index.IsZero ? default : new GroupCheckpoint(position, view.GetLogId(position.Term), entry.Digest);
        return new FeedItem(checkpoint, entry.Command, entry.Reply);
    }

    // Applications store this hash (FNV-1a) in their checkpoints, so it must never change. It is never 0, which stands for a snapshot.
    private static ulong ComputeDigest(ulong previousDigest, LogIndex index, ReadOnlySpan<byte> command)
    {
        const ulong OffsetBasis = 0xcbf29ce484222325, Prime = 0x100000001b3;
        Span<byte> prefix = stackalloc byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(prefix, previousDigest);
        BinaryPrimitives.WriteUInt64LittleEndian(prefix[sizeof(ulong)..], index.Value);
        return Math.Max(Add(Add(OffsetBasis, prefix), command), 1);

        static ulong Add(ulong hash, ReadOnlySpan<byte> bytes)
        {
            foreach (var value in bytes)
                hash = unchecked((hash ^ value) * Prime);
            return hash;
        }
    }

    /// <summary>Whether the checkpoint names an entry of this member's log.</summary>
    /// <param name="checkpoint">A checkpoint between the floor and the last applied entry.</param>
    /// <param name="entry">The last command or snapshot at or before the checkpoint's index.</param>
    /// <param name="nextTerm">The term of the next command, or of the last applied entry if there is none.</param>
    /// <param name="view">The member's status.</param>
    private bool IsInLog(GroupCheckpoint checkpoint, Entry entry, Term nextTerm, FeedView view)
    {
        var (term, index) = checkpoint.Position;
        if (appliesWholeLog)
            return entry.Position == checkpoint.Position && entry.Digest == checkpoint.Digest;
        if (checkpoint.LogId != view.GetLogId(term))
            return false;
        if (entry.Position.Index == index)
            return entry.Position.Term == term && (entry.Digest == checkpoint.Digest || entry.Digest == 0 || checkpoint.Digest == 0);

        // This member has no command at the index, which is right only for the position of another member's snapshot. The entry is the
        // same if its neighbors prove its term, or if the checkpoint comes from this very history.
        var isSameHistory = view.RequiresQuorum && checkpoint.LogId == view.HistoryId;
        return checkpoint.Digest == 0 && entry.Position.Term <= term && term <= nextTerm && (entry.Position.Term == nextTerm || isSameHistory);
    }

    // Only an online member reports a gap. An offline member may be stale, and may find the reader's position once it has caught up.
    private FeedItem? ReportGap(FeedView view) => view.IsOnline ? CreateItem(_floor, view) : null;

    private Entry GetEntryBefore(int slot) => slot > _first ? _entries[slot - 1] : _floor;

    private int FindSlotAfter(LogIndex index)
    {
        var (low, high) = (_first, _entries.Count);
        while (low < high)
        {
            var middle = low + ((high - low) / 2);
            (low, high) = _entries[middle].Position.Index <= index ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    private void EvictOldest()
    {
        var oldest = _entries[_first];
        Bytes -= oldest.Command!.Length; // only the floor has no command
        _floor = oldest with { Command = null, Reply = null };
        _entries[_first++] = default;
        if (_first < Count)
            return;
        _entries.RemoveRange(0, _first);
        _first = 0;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Entry(LogCursor Position, ulong Digest, byte[]? Command, object? Reply);
}
