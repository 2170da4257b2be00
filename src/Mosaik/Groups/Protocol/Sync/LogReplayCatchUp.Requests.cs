using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

// Sends the requests with which a lagging follower fetches log entries. There are two phases:
// 1. While _probeIndex is above 0, only that entry is requested, to find the prefix that the local log shares with the leader's log.
// 2. The missing ranges [start, end) are then requested in parallel, preferably from followers that have offered them.
//    _ranges tracks the ranges that are requested or fetched, and finds the gaps between them.
// A request normally starts one entry early: to get entries 10 to 19, it asks for 9 to 19. Entry 9, the overlap, must match the local log.
// This detects a source whose log differs from the leader's.
internal sealed partial class LogReplayCatchUp
{
    private void SendRequests()
    {
        if (IsDone)
            return;
        if (_probeIndex > 0)
        {
            if (_ranges.Count == 0 && CanRequestFromLeader)
                SendRequest(Leader.Peer, _probeIndex, _probeIndex + 1);
            return;
        }

        while (_ranges.Count < MaxRanges && _ranges.TryFindGap(out var start, out var end))
        {
            var overlapCount = start - GetRequestStart(start);
            end = Math.Min(end, start + (ulong)Host.Settings.ReplayBatchSize - overlapCount);
            if (ChooseSource(start, ref end) is not { } source)
                return;
            if (IsRust(source))
                end = Math.Min(end, start + (ulong)Host.RustBatchLimit.MaxEntries);
            SendRequest(source, start, end);
        }
    }

    /// <summary>Returns the first index to request for a range: the overlap, if one is needed and possible.</summary>
    private ulong GetRequestStart(ulong start)
    {
        // A probe needs no overlap. Neither does a range whose preceding entry is already known to match.
        var needsOverlap = _probeIndex == 0 && start != _startWithVerifiedOverlap;
        var hasRoomForOverlap = start > 1 && Host.Settings.ReplayBatchSize > 1;
        return needsOverlap && hasRoomForOverlap ? start - 1 : start;
    }

    private bool CanRequestFromLeader => Host.Now >= _leaderBackoffUntil && _ranges.CountInFlight(Leader.Peer) < MaxLeaderRequests;

    /// <summary>
    /// Chooses the member to fetch a range from, and lowers <paramref name="end"/> to what that member has. Returns null if the request must
    /// wait for a busy source.
    /// </summary>
    /// <remarks>
    /// An idle, connected follower is preferred. But only the leader's log is authoritative, so the leader must supply entries that could
    /// replace local entries, and ranges that have no overlap to check.
    /// </remarks>
    private PeerId? ChooseSource(ulong start, ref ulong end)
    {
        var isAnyBusy = false;
        if (!_usesOnlyLeader && start > _lastIndexToCompare && GetRequestStart(start) < start)
        {
            foreach (var (peer, offer) in _availableRangesByPeer)
            {
                // The follower has the entries offer.Start + 1 to offer.End. They must include both start - 1 (the overlap) and start.
                var canServe = !_conflictingPeers.Contains(peer) && offer.Start.Value + 1 < start && offer.End.Value >= start;
                if (!canServe || Host.Now < _ranges.GetOrAddSource(peer).BackoffUntil || !Host.Bonds.Contains(peer))
                    continue;
                if (_ranges.CountInFlight(peer) > 0)
                {
                    isAnyBusy = true;
                    continue;
                }

                end = Math.Min(end, offer.End.Value + 1);
                return peer;
            }
        }

        return !isAnyBusy && CanRequestFromLeader ? Leader.Peer : null;
    }

    // A Rust peer lacks the .NET protocol extensions. An oversized response from it closes the connection.
    private bool IsRust(PeerId peer) => Host.Bonds.Find(peer) is { SupportsExtensions: false };

    private void SendRequest(PeerId source, ulong start, ulong end)
    {
        _ranges.AddRequest(source, start, end, Host.Now);
        var range = LogRange.FromBounds(GetRequestStart(start), end - 1);
        if (IsRust(source))
            Host.RustBatchLimit.OnRequest(source, range.Count);
        Host.Send(source, ReplayMessage.EncodeFetchRequest(range));
    }

    // The leader gets no backoff, because no other source can replace it.
    private void ExpireRequests(TimeSpan now)
    {
        foreach (var source in _ranges.GetTimedOutSources(now))
        {
            _ranges.DropTimedOut(source, now);
            if (source != Leader.Peer)
                _ranges.GetOrAddSource(source).OnTimeout(now);
        }
    }
}
