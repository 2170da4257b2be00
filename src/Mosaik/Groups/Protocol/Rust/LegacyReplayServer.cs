using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Rust;

/// <summary>Serves entries to legacy peers, such as Rust members (docs/protocol/groups.md#plain-members).</summary>
/// <remarks>
/// A Rust member can hang after a partial response, so each request is deferred until its whole range is available. A Rust member also
/// times out after about 4 s without a complete message. The server therefore advertises (offers) only as many entries as fit into one
/// response, and offers more after each response. If the member does not request the first offered range, it presumably has those entries
/// already, and the whole log is offered.
/// </remarks>
internal sealed class LegacyReplayServer(ISyncHost host, Func<LogRange> served)
{
    private const int EntryOverhead = 20;
    private const long MaxBytes = RaftWire.MaxPayload - RaftWire.Overhead;
    private static readonly TimeSpan OfferTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Retry = TimeSpan.FromMilliseconds(100);

    private readonly SortedDictionary<PeerId, Reader> _readers = [];

    /// <summary>When <see cref="Advance"/> must be called next.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            var next = TimeSpan.MaxValue;
            foreach (var reader in _readers.Values)
                next = reader.WakeAt < next ? reader.WakeAt : next;
            return next;
        }
    }

    // If the leader is a .NET node, followers offer nothing. The leader then sees all requests, and knows which range the peer needs next.
    private ulong LastOffered => host.IsLeader || (host.Leader is { } leader && host.Bonds.Find(leader) is { IsExtended: false })
        ? served().End.Value : 0;

    /// <summary>Handles a peer's request for the range of available entries.</summary>
    public void Offer(BondView member)
    {
        if (!_readers.TryGetValue(member.Peer, out var reader))
            _readers.Add(member.Peer, reader = new Reader());
        reader.Requested = null;
        reader.ExpiresAt = host.Now + host.Settings.ReplayFetchTimeout;
        Offer(member.Peer, reader, EndOfResponse(reader.Next));
    }

    public void Fetch(BondView member, LogRange requested)
    {
        if (!_readers.TryGetValue(member.Peer, out var reader))
            _readers.Add(member.Peer, reader = new Reader());
        var maxEnd = requested.Start.Value + (ulong)host.Settings.ReplayBatchSize - 1;
        reader.Requested = LogRange.Of(requested.Start.Value, Math.Min(requested.End.Value, maxEnd));
        reader.ExpiresAt = host.Now + host.Settings.ReplayFetchTimeout;
        reader.WakeAt = host.Now + Retry;
        TryServe(member.Peer, reader);
    }

    public void Forget(PeerId member) => _readers.Remove(member);

    /// <summary>Serves deferred requests, and offers new entries.</summary>
    public void Advance(TimeSpan now)
    {
        if (now < NextDeadline)
            return;
        foreach ((var member, var reader) in _readers.ToArray())
        {
            if (now >= reader.ExpiresAt)
            {
                // The peer's request has timed out by now. It asks again if it still lags.
                _readers.Remove(member);
                continue;
            }

            if (now < reader.WakeAt)
                continue;
            reader.WakeAt = now + Retry;
            if (reader.Requested is not null)
                TryServe(member, reader);
            else if (LastOffered > reader.Offered)
                Offer(member, reader, LastOffered);
            else
                reader.WakeAt = now + OfferTimeout;
        }
    }

    private void TryServe(PeerId member, Reader reader)
    {
        var available = served();
        if (reader.Requested is not { } requested || requested.Start <= available.Start || requested.End > available.End)
            return;
        var entries = new List<LogEntry>();
        long bytes = 0;
        for (var index = requested.Start.Value; index <= requested.End.Value && host.Log.TryGet(new LogIndex(index), out var entry); index++)
        {
            // The frame size is a hard limit.
            bytes += entry.Bytes.Length + EntryOverhead;
            if (entries.Count > 0 && bytes > MaxBytes)
                break;
            entries.Add(entry);
        }

        reader.Requested = null;
        reader.HasRequested = true;
        reader.Next = requested.Start.Value + (ulong)entries.Count;
        host.Send(member, ReplayMessage.FetchResponseFrame(LogRange.Of(requested.Start.Value, reader.Next - 1), entries, host.LineageToSend));
        if (LastOffered >= reader.Next)
            Offer(member, reader, EndOfResponse(reader.Next));
    }

    private void Offer(PeerId member, Reader reader, ulong end)
    {
        reader.Offered = end;
        reader.WakeAt = host.Now + (reader.HasRequested ? ResponseTimeout : OfferTimeout);
        host.Send(member, ReplayMessage.AvailabilityResponseFrame(LogRange.Of(served().Start.Value, end), host.LineageToSend));
    }

    // The last entry that fits into a response that starts at the given index.
    private ulong EndOfResponse(ulong first)
    {
        var last = LastOffered;
        long bytes = 0;
        for (var index = first; index <= last && host.Log.TryGet(new LogIndex(index), out var entry); index++)
        {
            bytes += entry.Bytes.Length + EntryOverhead;
            if (index > first && bytes > host.Settings.ReplayResponseBytes)
                return index - 1;
        }

        return last;
    }

    private sealed class Reader
    {
        /// <summary>The first entry that the peer may lack.</summary>
        public ulong Next { get; set; } = 1;

        public ulong Offered { get; set; }

        /// <summary>The range of the deferred request, or null.</summary>
        public LogRange? Requested { get; set; }

        public bool HasRequested { get; set; }

        public TimeSpan WakeAt { get; set; }

        public TimeSpan ExpiresAt { get; set; }
    }
}
