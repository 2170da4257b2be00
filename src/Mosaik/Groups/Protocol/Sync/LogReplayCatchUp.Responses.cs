using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

// Validates the log entries that a lagging follower has fetched. Handlers return false only on a protocol violation; after a merely
// unusable response, they drop the request, so that its range is requested again. There are two kinds of request:
// - While _probeIndex is above 0, a probe fetches that one entry, to find the prefix that the local log shares with the leader's log.
// - Afterwards, ranges are fetched. A request normally starts one entry early, and this overlap must match the local log.
// _ranges tracks the requests of both kinds. A request's End is exclusive, but a response's Range.End is inclusive.
// The sender is the leader or another follower. Host gives access to the local Raft member.
internal sealed partial class LogReplayCatchUp
{
    private bool OnFetchResponse(BondView sender, ReplayMessage.FetchResponse response)
    {
        if (!Host.IsWellFormed(response.Entries))
            return false;

        // Because of the overlap, two requests can start at the same index. Choose a request whose range contains the whole response.
        var range = _ranges.FindInFlight(
            sender.Peer, r => GetRequestStart(r.Start) == response.Range.Start.Value && response.Range.End.Value < r.End);
        // Requests to a Rust peer, which lacks the .NET extensions, are sized adaptively. An oversized response closes the connection.
        if (!sender.SupportsExtensions)
            Host.RustBatchLimit.OnResponse(sender.Peer, response.Entries.Count, response.Entries.Size);
        if (response.Entries.Count == 0)
        {
            // The peer cannot serve the entries, so drop all requests to it.
            if (_ranges.DropInFlight(sender.Peer) > 0)
                BackOff(sender);
            return true;
        }

        // Unsolicited and inconsistent responses are ignored.
        if (range is null || response.Range.Count != (ulong)response.Entries.Count)
            return true;
        if (HasNewerTerm(response.Entries))
        {
            _ranges.Drop(range);
            BackOff(sender);
            return true;
        }

        var isFromLeader = sender.Peer == Leader.Peer;
        if (!isFromLeader)
        {
            _ranges.GetOrAddSource(sender.Peer).OnResponse(
                (int)(range.End - range.Start), response.Entries.Count, response.Entries.Size, Host.Now - range.RequestedAt, Host.Now);
        }

        // Two sides of a partition can each bootstrap the group, and both then write different entries in term 1. The lineage, an id of
        // the bootstrap, tells these logs apart.
        if (response.Entries.MinTerm == Term.One && !SharesBootstrap(sender, response.Lineage))
        {
            _ranges.Drop(range);
            if (isFromLeader)
                BackOff(sender);
            else
                _conflictingPeers.Add(sender.Peer);
            return true;
        }

        if (_probeIndex > 0)
            return OnProbeResponse(range, response.Entries);
        if (response.Range.End.Value < range.Start)
        {
            OnOverlapOnlyResponse(sender, range, response.Entries);
            return true;
        }

        range.Complete(response.Entries, response.Range.End.Value + 1);
        return ProcessReceivedRanges();
    }

    // The response had space only for the overlapping entry. Compare that entry now, so that the range can be requested again without the
    // overlap.
    private void OnOverlapOnlyResponse(BondView sender, RequestedRange<EntryBlock> range, EntryBlock entries)
    {
        _ranges.Drop(range);
        if (range.Start != _ranges.NextPosition || sender.Peer != Leader.Peer)
        {
            BackOff(sender);
            return;
        }

        foreach (var entry in entries) // there is exactly one
        {
            if (MatchesLocal(range.Start - 1, entry))
                _startWithVerifiedOverlap = range.Start;
            else
                _ = StopOnMismatch(range.Source);
        }
    }

    // Pauses the requests to the leader. A follower is instead no longer asked, until it reports again which entries it has.
    private void BackOff(BondView sender)
    {
        if (sender.Peer == Leader.Peer)
            _leaderBackoffUntil = Host.Now + RetryInterval;
        else
            _availableRangesByPeer.Remove(sender.Peer);
    }

    // An entry with a higher term than the catch-up target comes from a newer leader, which this node does not know yet.
    private bool HasNewerTerm(EntryBlock entries) => entries.MaxTerm > MessageBuffer.Target.Term;

    // Whether the sender's log has the leader's lineage. Majority mode allows only one bootstrap, and Rust peers send no lineage.
    // Even the leader is checked, because it may have stepped down and adopted another log since its last AppendEntries.
    private bool SharesBootstrap(BondView sender, UniqueId? lineage)
    {
        if (Host.Settings.IsMajorityMode)
            return true;
        if (sender.Peer == Leader.Peer)
            return !sender.SupportsExtensions || lineage == LeaderLineage;
        return sender.SupportsExtensions && Leader.SupportsExtensions && lineage is not null && lineage == LeaderLineage;
    }

    private bool OnProbeResponse(RequestedRange<EntryBlock> range, EntryBlock entries)
    {
        _ranges.Drop(range);
        foreach (var entry in entries)
        {
            if (MatchesLocal(_probeIndex, entry))
            {
                _ranges.Advance(_probeIndex + 1);
                _probeIndex = 0;
                return FinishIfComplete();
            }
        }

        // No match: probe at half the index. Near the start of the log, stop probing and fetch everything.
        _probeIndex /= 2;
        if (_probeIndex == 1)
            _probeIndex = 0;
        return true;
    }
}
