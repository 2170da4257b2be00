using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>Sends the leader's AppendEntries messages: each entry once to all members, and heartbeats (docs/protocol/groups.md#leading).</summary>
internal sealed class Replicator(RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, PartitionTieBreak tieBreak, Term term)
{
    private const int EntryOverhead = 20;

    private ulong _announcedCommit = log.Committed.Index.Value;
    private bool _isHeartbeatRequested;

    /// <summary>When the next heartbeat is due.</summary>
    public TimeSpan Deadline { get; private set; }

    /// <summary>The ReadIndex round of the last message. Every message starts a new round.</summary>
    public ulong Round { get; private set; }

    /// <summary>Whether the commit index has advanced since the last broadcast.</summary>
    public bool HasUnannouncedCommit => log.Committed.Index.Value > _announcedCommit;

    /// <summary>Whether a read or a voter handover waits for a round that has not started.</summary>
    public bool IsHeartbeatRequested => _isHeartbeatRequested;

    /// <summary>Requests a heartbeat at the end of the step, unless entries are broadcast first.</summary>
    public void RequestHeartbeat() => _isHeartbeatRequested = true;

    /// <summary>Broadcasts a heartbeat with the commit index and, during a leadership transfer, the successor.</summary>
    public void Heartbeat(PeerId? successor = null) =>
        Broadcast(Message(NextRound(), log.Last, [], 0, successor), FrameKind.Heartbeat);

    /// <summary>Broadcasts the last heartbeat before quiescence.</summary>
    public void BeginQuiescence() => Broadcast(Message(NextRound(), log.Last, [], 0, beginsQuiescence: true), FrameKind.Heartbeat);

    public void SendHeartbeatTo(BondView bond) => step.Send(bond, Message(NextRound(), log.Last, [], 0), FrameKind.Heartbeat);

    /// <summary>
    /// Resends an uncommitted last entry to legacy peers. They respond to entries but not to heartbeats, so this is the only way to learn that they
    /// have an earlier leader's entries. It must be the first message of the term, because a peer that is already catching up would append the
    /// entry twice.
    /// </summary>
    public void ResendLastEntry()
    {
        if (log.Last.Index <= log.Committed.Index || !log.Store.TryGet(log.Last.Index, out var last))
            return;
        var before = log.Last.Index.Previous;
        var previous = new LogCursor(log.Store.TermAt(before) ?? Term.Zero, before);
        foreach (var bond in bonds)
        {
            if (!bond.IsExtended)
                step.Send(bond, Message(NextRound(), previous, [last], last.Bytes.Length), FrameKind.Entries);
        }
    }

    /// <summary>
    /// Sends one member the entries after a cursor again. Committed entries go in pages, because a bond skips entries when its queue is
    /// long: a heartbeat after the page shows the member that more is missing, and it asks for the next one.
    /// </summary>
    public void Resend(BondView to, LogCursor cursor)
    {
        List<LogEntry> page = [];
        long bytes = 0;
        for (var index = cursor.Index.Next; index <= log.Committed.Index && log.Store.TryGet(index, out var entry); index = index.Next)
        {
            if (page.Count > 0 && bytes + entry.Bytes.Length + (page.Count * EntryOverhead) > settings.ReplayResponseBytes)
            {
                // A member asks for one page at a time, so a page need not be skipped unless it is one very large entry.
                Send(cursor, CollectionsMarshal.AsSpan(page), to, bytes <= settings.ReplayResponseBytes ? FrameKind.Message : FrameKind.Entries);
                SendHeartbeatTo(to);
                return;
            }

            page.Add(entry);
            bytes += entry.Bytes.Length;
        }

        if (cursor.Index < log.Last.Index)
            Send(cursor, [.. log.Store.GetRange(new LogRange(cursor.Index.Next, log.Last.Index))], to);
    }

    /// <summary>Sends the entries after a cursor to all members or to one, in a single message unless they exceed the frame size.</summary>
    public void Send(LogCursor previous, ReadOnlySpan<LogEntry> entries, BondView? onlyTo = null, FrameKind kind = FrameKind.Entries)
    {
        while (!entries.IsEmpty)
        {
            var count = 1;
            long bytes = entries[0].Bytes.Length;
            while (count < entries.Length
                && bytes + entries[count].Bytes.Length + ((count + 1L) * EntryOverhead) <= settings.MaxEntryBytes)
                bytes += entries[count++].Bytes.Length;
            var frame = Message(NextRound(), previous, entries[..count], bytes);
            if (onlyTo is { } one)
                step.Send(one, frame, kind);
            else
                Broadcast(frame, kind);
            previous = new LogCursor(entries[count - 1].Term, new LogIndex(previous.Index.Value + (ulong)count));
            entries = entries[count..];
        }
    }

    // Only a broadcast postpones the next heartbeat, because a message to one member does not reach the others.
    private void Broadcast(SharedFrame frame, FrameKind kind)
    {
        step.Broadcast(frame, kind);
        Deadline = step.Now + settings.HeartbeatInterval;

        // The interval is part of the group id, so it cannot shrink with the election timeout of the followers.
        if (settings.ElectionTimeout / 4 < settings.HeartbeatInterval && bonds is { Count: > 0, AllSupportPreVote: true })
            Deadline = step.Now + (settings.ElectionTimeout / 4);
        _announcedCommit = log.Committed.Index.Value;
        _isHeartbeatRequested = false;
    }

    private ulong NextRound() => ++Round;

    private SharedFrame Message(
        ulong round, LogCursor previous, ReadOnlySpan<LogEntry> entries, long bytes, PeerId? successor = null, bool beginsQuiescence = false)
    {
        var tail = new MessageTail(log.LineageToSend, settings.IsMajority ? round : null)
        {
            Successor = successor,
            BeginsQuiescence = beginsQuiescence,
            Side = entries.IsEmpty ? tieBreak.Describe() : null,
        };
        return RaftFrames.AppendEntries(term, settings.Self, previous, entries, bytes, log.Committed.Index, tail);
    }
}
