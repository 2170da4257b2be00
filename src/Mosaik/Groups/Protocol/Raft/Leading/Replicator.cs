using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Sends the leader's AppendEntries messages, including heartbeats. New entries are broadcast once over the bonds, which are the reliable
/// connections to the other members (docs/protocol/groups.md#leading). Some members may run the Rust implementation, which lacks this
/// library's protocol extensions. Broadcasts skip the members that the <see cref="CommitFeed"/> serves.
/// </summary>
internal sealed class Replicator(RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, PartitionTieBreak partitionTieBreak, Term term)
{
    public const int EntryOverhead = 20; // the bytes reserved per entry in a message, in addition to its payload

    private ulong _announcedCommit = log.KnownCommit.Index.Value;
    private bool _isHeartbeatRequested;

    /// <summary>The leader that the messages name. It is another member if this node stands in for that member.</summary>
    public PeerId LeaderId { get; init; } = settings.LocalId;

    public TimeSpan NextHeartbeatAt { get; private set; }

    /// <summary>
    /// Followers with pre-vote may use a short election timeout, so they get at least four heartbeats per timeout. The configured interval
    /// cannot be lowered for this purpose, because it is hashed into the group id.
    /// </summary>
    public TimeSpan HeartbeatInterval => settings.BaseElectionTimeout / 4 < settings.HeartbeatInterval && bonds is { Count: > 0, AllSupportPreVote: true }
        ? settings.BaseElectionTimeout / 4
        : settings.HeartbeatInterval;

    /// <summary>The round (sequence number) of the last message. Followers echo it, which confirms leadership for ReadIndex reads.</summary>
    public ulong Round { get; private set; }

    /// <summary>The last round that was sent to all voters.</summary>
    public ulong BroadcastRound { get; private set; }

    /// <summary>Whether the commit index has advanced since the last broadcast.</summary>
    public bool HasUnannouncedCommit => log.KnownCommit.Index.Value > _announcedCommit;

    /// <summary>Whether a read or a voter replacement needs a new round of responses from the followers.</summary>
    public bool IsHeartbeatRequested => _isHeartbeatRequested;

    /// <summary>Whether no read or membership change waits for the next rounds. Followers may then omit responses with nothing new.</summary>
    public bool IsOnlyReplicating { get; set; }

    /// <summary>Requests a heartbeat at the end of the current event loop iteration, unless entries are broadcast first.</summary>
    public void RequestHeartbeat() => _isHeartbeatRequested = true;

    /// <summary>Broadcasts a heartbeat with the commit index and, during a leadership transfer, the successor.</summary>
    public void BroadcastHeartbeat(PeerId? successor = null) =>
        Broadcast(CreateMessage(StartRound(), log.Last, entries: [], bytes: 0, successor), FrameKind.Heartbeat);

    /// <summary>Broadcasts a heartbeat that tells the followers that heartbeats will pause while the group is idle.</summary>
    public void BeginQuiescence() =>
        Broadcast(CreateMessage(StartRound(), log.Last, entries: [], bytes: 0, beginsQuiescence: true), FrameKind.Heartbeat);

    public void SendHeartbeatTo(BondView bond) => step.Send(bond, CreateMessage(StartRound(), log.Last, [], 0), FrameKind.Heartbeat);

    /// <summary>
    /// Confirms leadership for reads with few messages. Sends a heartbeat only to the quorum that responded first to the previous rounds.
    /// </summary>
    public void ProbeFastestQuorum()
    {
        var round = StartRound();
        foreach (var bond in bonds)
        {
            if (bond.IsInFastestQuorum)
                step.Send(bond, CreateMessage(round, log.Last, entries: [], bytes: 0), FrameKind.Heartbeat);
        }
    }

    /// <summary>
    /// Resends the last entry to Rust peers if it is uncommitted. Rust peers acknowledge entries but not heartbeats, so this is the only
    /// way to learn whether they have the previous leader's entries. It must be the first message of the term, because a peer that is
    /// already catching up would append the entry twice.
    /// </summary>
    public void ResendLastEntryToRustPeers()
    {
        if (log.Last.Index <= log.KnownCommit.Index || !log.Store.TryGet(log.Last.Index, out var last))
            return;
        var previousIndex = log.Last.Index.Previous;
        var previous = new LogCursor(log.Store.TermAt(previousIndex) ?? Term.Zero, previousIndex);
        foreach (var bond in bonds)
        {
            if (!bond.SupportsExtensions)
                step.Send(bond, CreateMessage(StartRound(), previous, [last], last.Bytes.Length), FrameKind.Entries);
        }
    }

    /// <summary>
    /// Resends the entries that follow <paramref name="cursor"/> to a single member. Committed entries are sent one page at a time, so that
    /// the bond's send queue does not overflow and drop them. A heartbeat follows the page. It shows the member that it is still behind, so
    /// that the member requests the next page.
    /// </summary>
    public void Resend(BondView recipient, LogCursor cursor)
    {
        List<LogEntry> page = [];
        long bytes = 0;
        for (var index = cursor.Index.Next; index <= log.KnownCommit.Index && log.Store.TryGet(index, out var entry); index = index.Next)
        {
            if (page.Count > 0 && bytes + entry.Bytes.Length + (page.Count * EntryOverhead) > settings.MaxReplayResponseBytes)
            {
                // A normal page is sent as FrameKind.Message, which the send queue never drops. That is safe because only one page is in
                // flight. A page that consists of a single oversized entry remains droppable.
                var kind = bytes <= settings.MaxReplayResponseBytes ? FrameKind.Message : FrameKind.Entries;
                Send(cursor, CollectionsMarshal.AsSpan(page), recipient, kind);
                SendHeartbeatTo(recipient);
                return;
            }

            page.Add(entry);
            bytes += entry.Bytes.Length;
        }

        // The remaining committed entries fit into one page, so send them together with all uncommitted entries.
        if (cursor.Index < log.Last.Index)
            Send(cursor, [.. log.Store.GetRange(new LogRange(cursor.Index.Next, log.Last.Index))], recipient);
    }

    /// <summary>
    /// Broadcasts entries, or sends them only to <paramref name="recipient"/>. They are split into several messages only if they exceed the
    /// frame size.
    /// </summary>
    public void Send(LogCursor previous, ReadOnlySpan<LogEntry> entries, BondView? recipient = null, FrameKind kind = FrameKind.Entries)
    {
        while (!entries.IsEmpty)
        {
            var count = 1;
            long bytes = entries[0].Bytes.Length;
            while (count < entries.Length
                && bytes + entries[count].Bytes.Length + ((count + 1L) * EntryOverhead) <= settings.MaxEntryBytesPerMessage)
                bytes += entries[count++].Bytes.Length;
            var frame = CreateMessage(StartRound(), previous, entries[..count], bytes);
            if (recipient is { } destination)
                step.Send(destination, frame, kind);
            else
                Broadcast(frame, kind);
            previous = new LogCursor(entries[count - 1].Term, new LogIndex(previous.Index.Value + (ulong)count));
            entries = entries[count..];
        }
    }

    // Only a broadcast postpones the next heartbeat, because a message to one member does not reach the others.
    private void Broadcast(SharedFrame frame, FrameKind kind)
    {
        if (bonds.Any(static bond => bond.FedIndex is not null))
        {
            foreach (var bond in bonds)
            {
                if (bond.FedIndex is null)
                    step.SendShared(bond, frame, kind);
            }

            frame.Release();
        }
        else
        {
            step.Broadcast(frame, kind);
        }

        NextHeartbeatAt = step.Now + HeartbeatInterval;
        _announcedCommit = log.KnownCommit.Index.Value;
        BroadcastRound = Round;
        _isHeartbeatRequested = false;
    }

    private ulong StartRound() => ++Round;

    private SharedFrame CreateMessage(
        ulong round, LogCursor previous, ReadOnlySpan<LogEntry> entries, long bytes, PeerId? successor = null, bool beginsQuiescence = false)
    {
        // The lineage identifies the bootstrap that started this log. Only Majority mode, which requires a quorum, uses rounds.
        // Without a quorum, each side of a network partition can elect a leader. Side decides which of them wins when the partition heals.
        var extensionFields = new MessageTail(log.LineageToSend, settings.IsMajorityMode ? round : null)
        {
            Successor = successor,
            BeginsQuiescence = beginsQuiescence,
            IsResponseOptional = IsOnlyReplicating && !_isHeartbeatRequested,
            Side = entries.IsEmpty ? partitionTieBreak.DescribeLocalSide() : null,
        };
        return RaftFrames.EncodeAppendEntries(term, LeaderId, previous, entries, bytes, log.KnownCommit.Index, extensionFields);
    }
}
