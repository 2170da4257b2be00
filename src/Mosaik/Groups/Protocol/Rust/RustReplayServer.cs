using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Rust;

/// <summary>
/// Serves Raft log entries to lagging Rust peers, which lack this library's protocol extensions
/// (docs/protocol/groups.md#plain-members).
/// </summary>
/// <remarks>
/// <para>The peer asks which entries are available. This server answers with a range, the <i>offer</i>. The peer then fetches entries from it.</para>
/// <para>A Rust peer can hang after a partial response, so each fetch is deferred until its whole range is available.</para>
/// <para>The peer also times out after about 4 s without a complete message. The server therefore offers only as many entries as fit into one
/// response, and offers more after each response. If the peer does not fetch an offer in time, it presumably has those entries already, and
/// the whole log is offered.</para>
/// </remarks>
internal sealed class RustReplayServer(ISyncHost host, Func<LogRange> getServableRange)
{
    private const int EntryOverhead = 20;
    private const long MaxFrameBytes = RaftWire.MaxPayload - RaftWire.Overhead;

    // How long to wait for a fetch after an offer. A later offer follows a response, which the peer must receive first.
    private static readonly TimeSpan FirstOfferTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LaterOfferTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100); // for a deferred fetch

    private readonly SortedDictionary<PeerId, PeerState> _peers = [];

    public TimeSpan NextDeadline
    {
        get
        {
            var next = TimeSpan.MaxValue;
            foreach (var state in _peers.Values)
                next = TimeMath.Min(state.NextAttemptAt, next);
            return next;
        }
    }

    // If the leader is a .NET node, followers offer nothing (index 0). The leader then sees all requests, and knows which range the peer
    // needs next.
    private ulong LastOfferableIndex => host.IsLeader || HasRustLeader ? getServableRange().End.Value : 0;

    private bool HasRustLeader => host.Leader is { } leader && host.Bonds.Find(leader) is { SupportsExtensions: false };

    /// <summary>Handles a peer's request for the range of available entries.</summary>
    public void OnAvailabilityRequest(BondView peer)
    {
        if (!_peers.TryGetValue(peer.Peer, out var state))
            _peers.Add(peer.Peer, state = new PeerState());
        state.PendingRange = null;
        state.ExpiresAt = host.Now + host.Settings.ReplayFetchTimeout;
        SendOffer(peer.Peer, state, FindResponseEnd(state.NextIndex));
    }

    public void OnFetchRequest(BondView peer, LogRange requestedRange)
    {
        if (!_peers.TryGetValue(peer.Peer, out var state))
            _peers.Add(peer.Peer, state = new PeerState());
        var maxEnd = requestedRange.Start.Value + (ulong)host.Settings.ReplayBatchSize - 1;
        state.PendingRange = LogRange.FromBounds(requestedRange.Start.Value, Math.Min(requestedRange.End.Value, maxEnd));
        state.ExpiresAt = host.Now + host.Settings.ReplayFetchTimeout;
        state.NextAttemptAt = host.Now + RetryInterval;
        ServeIfAvailable(peer.Peer, state);
    }

    public void RemovePeer(PeerId peer) => _peers.Remove(peer);

    /// <summary>Serves deferred requests, and offers new entries.</summary>
    public void Advance(TimeSpan now)
    {
        if (now < NextDeadline)
            return;
        foreach ((var peer, var state) in _peers.ToArray())
        {
            if (now >= state.ExpiresAt)
            {
                // The peer's request has timed out by now. It asks again if it still lags.
                _peers.Remove(peer);
                continue;
            }

            if (now < state.NextAttemptAt)
                continue;
            state.NextAttemptAt = now + RetryInterval;
            if (state.PendingRange is not null)
                ServeIfAvailable(peer, state);
            else if (LastOfferableIndex > state.LastOfferedIndex)
                SendOffer(peer, state, LastOfferableIndex);
            else
                state.NextAttemptAt = now + FirstOfferTimeout;
        }
    }

    private void ServeIfAvailable(PeerId peer, PeerState state)
    {
        var availableRange = getServableRange(); // its start is exclusive
        if (state.PendingRange is not { } requestedRange || requestedRange.Start <= availableRange.Start || requestedRange.End > availableRange.End)
            return;
        var entries = new List<LogEntry>();
        long bytes = 0;
        for (var index = requestedRange.Start.Value; index <= requestedRange.End.Value && host.Log.TryGet(new LogIndex(index), out var entry); index++)
        {
            // After the whole log was offered, a fetch may exceed MaxReplayResponseBytes. Only the frame size forces a partial response.
            bytes += entry.Bytes.Length + EntryOverhead;
            if (entries.Count > 0 && bytes > MaxFrameBytes)
                break;
            entries.Add(entry);
        }

        state.PendingRange = null;
        state.HasFetched = true;
        state.NextIndex = requestedRange.Start.Value + (ulong)entries.Count;
        host.Send(peer, ReplayMessage.EncodeFetchResponse(LogRange.FromBounds(requestedRange.Start.Value, state.NextIndex - 1), entries, host.LineageToSend));
        if (LastOfferableIndex >= state.NextIndex)
            SendOffer(peer, state, FindResponseEnd(state.NextIndex));
    }

    private void SendOffer(PeerId peer, PeerState state, ulong end)
    {
        state.LastOfferedIndex = end;
        state.NextAttemptAt = host.Now + (state.HasFetched ? LaterOfferTimeout : FirstOfferTimeout);
        host.Send(peer, ReplayMessage.EncodeAvailabilityResponse(LogRange.FromBounds(getServableRange().Start.Value, end), host.LineageToSend));
    }

    // The last entry that fits into a response that starts at the given index.
    private ulong FindResponseEnd(ulong first)
    {
        var last = LastOfferableIndex;
        long bytes = 0;
        for (var index = first; index <= last && host.Log.TryGet(new LogIndex(index), out var entry); index++)
        {
            bytes += entry.Bytes.Length + EntryOverhead;
            if (index > first && bytes > host.Settings.MaxReplayResponseBytes)
                return index - 1;
        }

        return last;
    }

    private sealed class PeerState
    {
        /// <summary>The first entry that the peer may lack.</summary>
        public ulong NextIndex { get; set; } = 1;

        public ulong LastOfferedIndex { get; set; }

        /// <summary>The range of the deferred request, or null.</summary>
        public LogRange? PendingRange { get; set; }

        public bool HasFetched { get; set; }

        public TimeSpan NextAttemptAt { get; set; }

        public TimeSpan ExpiresAt { get; set; }
    }
}
