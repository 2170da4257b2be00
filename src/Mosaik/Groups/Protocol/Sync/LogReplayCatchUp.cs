using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Catches up by log replay: finds the common prefix, truncates the conflicting suffix, and fetches the missing entries.</summary>
/// <remarks>
/// <para>The leader's new messages are buffered during the catch-up. The <i>target</i> is the entry just before those messages.</para>
/// <list type="number">
/// <item>Probe: fetch single entries from the leader, starting at the local commit index and halving it, until an entry matches.</item>
/// <item>Fetch the ranges from there to the target, and truncate the local log at the first entry that differs. Entries to compare come
/// from the leader, but missing entries may come from any member that has committed them. To detect a wrong source, each range overlaps
/// the previous range by one entry.</item>
/// <item>Check that the target has the term that the leader announced, and append the buffered messages.</item>
/// </list>
/// <para>After a mismatch with the leader, the catch-up restarts with the leader as its only source.</para>
/// <para>In Raft, entries with the same index and term are equal. That does not hold in a group without a quorum, which two nodes can
/// bootstrap independently. A log therefore has a <i>lineage</i>: the id of the bootstrap that started it. Unless both logs are known to
/// come from the same bootstrap, the follower skips probing and compares the entries' bytes from index 1.</para>
/// <para>At most one request per follower and two requests to the leader are in flight, and at most <see cref="MaxRanges"/> ranges are
/// pending. This file processes fetched ranges; the other parts send the requests and validate the responses.</para>
/// </remarks>
internal sealed partial class LogReplayCatchUp : CatchUp
{
    private const int MaxRanges = 16;
    private const int MaxLeaderRequests = 2;
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(60);

    private readonly RangeFetcher<EntryBlock> _ranges;

    // The entries that followers can serve. The start of each range is exclusive.
    private readonly SortedDictionary<PeerId, LogRange> _availableRangesByPeer = [];

    // Members that have sent entries that conflict with the leader's log. No more entries are requested from them.
    private readonly HashSet<PeerId> _conflictingPeers = [];

    // The index that is being probed, or 0 once the common prefix is known.
    private ulong _probeIndex;
    private ulong _lastIndexToCompare; // fetched entries up to this index are compared with local entries; later ones are appended
    private ulong _startWithVerifiedOverlap; // the start of a range whose preceding entry is known to match, or 0
    private bool _comparesBytes; // the value of NeedsByteComparison at the last Restart
    private bool _usesOnlyLeader;
    private TimeSpan _nextAvailabilityRequestAt;
    private TimeSpan _leaderBackoffUntil;

    public LogReplayCatchUp(ICatchUpHost host, BondView leader, in AppendEntries first)
        : base(host, leader, first, host.Settings.MaxBufferedBytes)
    {
        var limits = new FetchLimits(host.Settings.ReplayFetchTimeout, MaxBackoff, MaxWindow: 1, MaxBatch: host.Settings.ReplayBatchSize);
        _ranges = new RangeFetcher<EntryBlock>(limits);
        _nextAvailabilityRequestAt = host.Now;
        _usesOnlyLeader = host.HasHadRustPeer; // an overlap then proves nothing about a follower's log (see HasAmbiguousTerms)
        host.RustBatchLimit.Reset(); // the adaptive size limit for requests to Rust peers
        Restart();
    }

    public override TimeSpan NextDeadline => TimeMath.Min(_ranges.GetNextDeadline(Host.Now), _nextAvailabilityRequestAt);

    private ulong TargetIndex => MessageBuffer.Target.Index.Value;

    public override void BufferMessage(in AppendEntries message)
    {
        base.BufferMessage(message);
        _ranges.End = TargetIndex + 1;
    }

    public override void OnBondUp(BondView bond) => Host.Send(bond.Peer, ReplayMessage.EncodeAvailabilityRequest());

    public override void OnBondDown(BondView bond)
    {
        _ranges.RemoveSource(bond.Peer);
        _availableRangesByPeer.Remove(bond.Peer);
        _conflictingPeers.Remove(bond.Peer);
        SendRequests();
    }

    public override void Advance(TimeSpan now)
    {
        if (IsDone)
            return;
        ExpireRequests(now);
        if (now >= _nextAvailabilityRequestAt)
        {
            _nextAvailabilityRequestAt = now + RetryInterval;
            if (_ranges.InFlightCount == 0)
                Host.Broadcast(ReplayMessage.EncodeAvailabilityRequest());
        }

        SendRequests();
    }

    /// <summary>Handles a catch-up message. Returns false for a protocol violation.</summary>
    public override bool Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        switch (ReplayMessage.Read(message, sender.SupportsExtensions))
        {
            case ReplayMessage.AvailabilityResponse availability:
                if (sender.Peer != Leader.Peer)
                    _availableRangesByPeer[sender.Peer] = availability.Range;
                break;
            case ReplayMessage.FetchResponse fetchResponse:
                if (!OnFetchResponse(sender, fetchResponse))
                    return false;
                break;
            default:
                return false;
        }

        SendRequests();
        return true;
    }

    /// <summary>Searches for the common prefix again, with the current log.</summary>
    private void Restart()
    {
        var last = Host.Log.Last.Index;
        _comparesBytes = NeedsByteComparison;
        _lastIndexToCompare = last.Value;
        var firstProbeIndex = Math.Min(Math.Min(Host.Committed.Index.Value, TargetIndex), last.Value);
        _startWithVerifiedOverlap = 0;
        _probeIndex = _comparesBytes || firstProbeIndex <= 1 ? 0 : firstProbeIndex;
        _ranges.Restart(1, TargetIndex + 1);
    }

    // Equal index and term do not imply equal entries in term 1, which every bootstrap uses, or in a group with Rust members.
    private bool HasAmbiguousTerms => !Host.Log.Last.Index.IsZero && (Host.HasHadRustPeer || Host.Log.TermAt(LogIndex.One) == Term.One);

    private bool NeedsByteComparison => !Host.Settings.IsMajorityMode && HasAmbiguousTerms && !Host.AgreesOnBootstrap(Leader, LeaderLineage);

    private bool MatchesLocal(ulong index, LogEntry entry)
    {
        if (!Host.Log.TryGet(new LogIndex(index), out var localEntry) || localEntry.Term != entry.Term)
            return false;
        var comparesBytes = Host.Settings.VerifyEntryBytes || (_comparesBytes && entry.Term == Term.One);
        return !comparesBytes || localEntry.Bytes.Span.SequenceEqual(entry.Bytes.Span);
    }

    /// <summary>Processes the ranges that are next in order. Returns false if the leader has sent an invalid entry.</summary>
    private bool ProcessReceivedRanges()
    {
        while (!IsDone && _ranges.TryDequeue(out var range))
        {
            if (!TryProcessRange(range, out var isValid))
                return isValid;
        }

        return IsDone || FinishIfComplete();
    }

    /// <summary>
    /// Compares or appends the entries of one range. Returns false if processing must stop. <paramref name="isValid"/> is false only if the
    /// reason is an invalid entry from the leader.
    /// </summary>
    private bool TryProcessRange(RequestedRange<EntryBlock> range, out bool isValid)
    {
        isValid = true;
        var index = range.End - (ulong)range.Content.Count;
        foreach (var entry in range.Content)
        {
            if (index < range.Start) // the overlap with the previous range
            {
                if (!MatchesLocal(index++, entry))
                    return StopOnMismatch(range.Source);
                continue;
            }

            if (index > _lastIndexToCompare || !MatchesLocal(index, entry))
            {
                // The entry is new or conflicts with the local entry, so it replaces the rest of the local log.
                if (index <= Host.Log.Last.Index.Value && !TryTruncateFrom(index))
                    return false;

                // The remaining prefix was compared byte by byte, so it belongs to the leader's bootstrap.
                if (_comparesBytes && index > 1)
                    Host.AdoptLineage(Leader, LeaderLineage);
                if (!Host.TryAppend(entry))
                {
                    isValid = range.Source != Leader.Peer; // only the leader's invalid entry is a protocol violation
                    return StopOnMismatch(range.Source);
                }
            }

            _ranges.Advance(++index);
        }

        return true;
    }

    // Returns false if the group cannot continue, which also stops the catch-up.
    private bool TryTruncateFrom(ulong from)
    {
        _lastIndexToCompare = from - 1;
        return TryTruncate(from);
    }

    // If the leader sent the mismatching entry, the local log is wrong and the catch-up restarts. Otherwise the sender's log is wrong.
    // Always returns false, so that the caller stops processing.
    private bool StopOnMismatch(PeerId source)
    {
        if (source == Leader.Peer)
        {
            _usesOnlyLeader = true;
            Restart();
        }
        else
        {
            _conflictingPeers.Add(source);
        }

        return false;
    }

    // Returns the index up to which the local entries after the target match the leader's buffered entries.
    private ulong FindLastMatchingIndex()
    {
        var last = TargetIndex;
        foreach (var message in MessageBuffer.Messages)
        {
            foreach (var entry in message.Entries)
            {
                if (!MatchesLocal(last + 1, entry))
                    return last;
                last++;
            }
        }

        return last;
    }

    // Step 3. Returns false only if the leader has sent an invalid entry. Whether the catch-up has finished is in IsDone.
    private bool FinishIfComplete()
    {
        if (_probeIndex > 0 || _ranges.NextPosition <= TargetIndex)
            return true;
        if (Host.Log.TermAt(MessageBuffer.Target.Index) != MessageBuffer.Target.Term)
        {
            // The fetched entries do not lead up to the leader's messages.
            _usesOnlyLeader = true;
            _leaderBackoffUntil = Host.Now + RetryInterval;
            Restart();
            return true;
        }

        // Local entries after the target may come from another bootstrap. Remove those that the buffered messages do not confirm.
        var lastMatchingIndex = _comparesBytes ? FindLastMatchingIndex() : 0;
        if (_comparesBytes && Host.Log.Last.Index.Value > lastMatchingIndex && !TryTruncateFrom(lastMatchingIndex + 1))
            return true;
        if (NeedsByteComparison)
            Host.AdoptLineage(Leader, LeaderLineage);
        return TryComplete(MessageBuffer.Target.Index, MessageBuffer.Messages);
    }
}
