using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Estimates the <i>fork point</i>: the last entry that two logs shared before a network partition in which both sides accepted writes. When
/// the other side's log wins, the local entries after the fork point must be merged into that log.
/// </summary>
/// <remarks>
/// <para>Between .NET members, the fork point is normally exact. They exchange <i>term histories</i>, which list the last entry of each term
/// (<c>CausalHistory.Terms</c>). That works because a term with a .NET leader is <i>unique</i>: no other leader has used it.</para>
/// <para>Members that run the Rust implementation send no term history, and two Rust leaders can use the same term.
/// The <c>On…</c> methods therefore track the last local entry that could have reached the <i>lost peers</i>, which are the members that a
/// partition has cut off. <see cref="Estimate"/> uses that entry as an upper bound.</para>
/// <para>For example, a partition starts at index 100, and this node's side continues to 120. Later, a Rust leader from the other side
/// sends a snapshot. The lost peers can have received at most entry 100, so entries 101 to 120 must be merged.</para>
/// </remarks>
internal sealed class ForkEstimator
{
    private const int MaxUniqueTerms = 256;

    private static readonly TimeSpan NewBondMaxAge = TimeSpan.FromSeconds(10);

    private readonly LogTimeline _timeline = new(); // where the log ended, and who was the leader, at past times
    private readonly List<Term> _uniqueTerms = [];

    // The connected members that replicate the local log: they have requested a catch-up from this node, or connected while the log was
    // empty.
    private readonly HashSet<PeerId> _replicatingPeers = [];

    // This entry can be well before the end of the local log, because detecting a lost peer takes seconds.
    private LogCursor _lastEntryOnLostPeers;

    // When the latest partition broke its first connection, and the commit index at that time. Later commits may involve only this side.
    private (TimeSpan At, LogIndex Committed) _firstDisconnect;

    // The end of the log when this node lost its last connection. Reset to null once this node has sent its state to another member.
    private LogCursor? _logEndAtIsolation;
    private (Term Previous, Term Last) _lastTwoTermsWithLeader;
    private bool _hasStarted;
    private bool _hasCommitted;

    /// <summary>Whether a bond (a connection to a member) is so recent that the peer's log may still turn out to have diverged.</summary>
    public static bool IsNewBond(BondView bond, TimeSpan now) => now < bond.EstablishedAt + NewBondMaxAge;

    /// <summary>
    /// Reconstructs the term history that a Rust leader does not send with its snapshot. <paramref name="end"/> is the leader's upper bound on
    /// the fork point, and <paramref name="lastIncluded"/> is the snapshot's last entry. The entries in between have that leader's term.
    /// Returns null if the leader runs .NET, or if <paramref name="end"/> cannot be part of the snapshot.
    /// </summary>
    public static CausalHistory? InferRustLeaderHistory(ISyncHost host, CausalHistory localHistory, LogCursor? end, LogCursor lastIncluded)
    {
        if (HasDotNetLeader(host) || end is not { } lastEntry)
            return null;
        var precedesSnapshotEnd = lastEntry.Index < lastIncluded.Index && lastEntry.Term <= lastIncluded.Term;
        return lastEntry == lastIncluded || precedesSnapshotEnd ? localHistory.InferFrom(lastEntry) : null;
    }

    public bool IsUniqueTerm(Term term) => _uniqueTerms.LastIndexOf(term) >= 0;

    /// <summary>Whether all local entries from an index on are uniquely identified by their term and index.</summary>
    public bool AreEntriesUnique(ISyncHost host, CausalHistory localHistory, LogIndex fromIndex) =>
        !host.HasHadRustPeer || localHistory.Terms.TermEnds.All(end => end.Index < fromIndex || end.Term.IsZero || IsUniqueTerm(end.Term));

    /// <summary>
    /// Estimates the fork point as the earliest of three bounds. Each bound is null if it is unknown.
    /// <list type="bullet">
    /// <item><paramref name="forkFromTerms"/>, the result of comparing the term histories.</item>
    /// <item><paramref name="upperBound"/>, which the leader has reported.</item>
    /// <item>The last local entry that can have reached the other side.</item>
    /// </list>
    /// </summary>
    public (LogCursor? Fork, bool IsExact) Estimate(
        ISyncHost host, CausalHistory localHistory, CausalHistory? remoteHistory, LogCursor? forkFromTerms, LogCursor? upperBound)
    {
        // Comparing the term histories fails in two cases. If the histories share no term, the remote one starts at a snapshot from Rust
        // members. If there is no remote history, the snapshot is from Rust unless the leader runs .NET.
        var mayBeFromRust = forkFromTerms is null && host.HasHadRustPeer;
        var isFromRust = mayBeFromRust && (remoteHistory is not null || !HasDotNetLeader(host));

        // Two facts limit what was replicated. First, no entry left this node after the node became isolated. Second, a Rust log from
        // the other side of a partition contains at most the local entries that the lost peers had.
        var lastReplicatedEntry = GetEarlier(
            _logEndAtIsolation,
            isFromRust && IsFromOtherSide(host, upperBound ?? remoteHistory?.Terms.TermEnds[0]) ? _lastEntryOnLostPeers : null);
        if (lastReplicatedEntry == LogCursor.Zero || forkFromTerms == LogCursor.Zero)
            return (LogCursor.Zero, IsExact: true); // the logs share nothing

        // Without a comparison, the logs agree at most up to where this node's last committed term ends in the remote log.
        var boundFromTerms = forkFromTerms ?? remoteHistory?.Terms.FindLastEntry(host.Committed.Term);
        var fork = GetEarlier(boundFromTerms, GetEarlier(upperBound, lastReplicatedEntry));
        var isExact = forkFromTerms is { } sharedEntry && AreEntriesUnique(host, localHistory, sharedEntry.Index);
        return (fork, isExact);
    }

    // Called regularly by the group's event loop.
    public void OnAdvance(ISyncHost host)
    {
        // After a restart, assume that the whole restored log may have been replicated.
        if (!_hasStarted)
        {
            _logEndAtIsolation = host.Bonds.Count == 0 ? host.Log.Last : null;
            _lastEntryOnLostPeers = host.Log.Last;
            _hasStarted = true;
        }

        RecordLogEndAndLeader(host);
    }

    public void OnCommitted(ISyncHost host)
    {
        // A joining member does not know which members were lost before it joined, so it assumes that they have the whole log.
        if (!_hasCommitted && !host.IsLeader)
            _lastEntryOnLostPeers = host.Log.Last;
        _hasCommitted = true;
        RecordLogEndAndLeader(host);
        if (!IsUniqueTerm(host.Term) && HasDotNetLeader(host))
            AddUniqueTerm(host.Term);
    }

    /// <summary>
    /// Learns further unique terms from a snapshot offer. Two traces of earlier merges show that a term had a .NET leader.
    /// </summary>
    public void OnSnapshotFetched(SnapshotOffer offer, CausalHistory localHistory, CollectionCore core)
    {
        // The commands that a merge writes end with a tag byte, which a Rust leader would strip. Suffix has the sender's latest log entries.
        var taggedEntries = offer.Suffix?.Entries.Where(entry => MergeMarker.HasMergeTag(core, entry.Bytes.Span)) ?? [];
        var taggedTerms = taggedEntries.Select(static entry => entry.Term);

        // ClaimedEntries has, per term, the last index that some member has started to merge.
        var localTerms = localHistory.Terms.TermEnds.Select(static end => end.Term);
        var claimedTerms = localTerms.Where(term => offer.CausalHistory is { } remoteHistory && remoteHistory.ClaimedEntries[term.Value] > 0);

        // Skip term 1, because every separately bootstrapped log starts with that term.
        foreach (var term in taggedTerms.Concat(claimedTerms).Where(term => term != Term.One && !IsUniqueTerm(term)))
            AddUniqueTerm(term);
    }

    public void OnBondUp(ISyncHost host, BondView bond)
    {
        if (host.Log.Last.Index.IsZero)
            _replicatingPeers.Add(bond.Peer);

        // If the log has not grown during the isolation, the new peer may receive further entries without requesting a catch-up.
        if (_logEndAtIsolation == host.Log.Last)
            _logEndAtIsolation = null;
    }

    /// <summary>Raises <see cref="_lastEntryOnLostPeers"/> to the last entry that the disconnected member may have received.</summary>
    public void OnBondDown(ISyncHost host, BondView bond)
    {
        _replicatingPeers.Remove(bond.Peer);
        if (host.Bonds.Count == 0)
            _logEndAtIsolation ??= host.Log.Last;
        // A member that has announced its departure was not lost to a partition.
        if (bond.HasDeparted)
            return;

        // Estimate that entry from the time of the member's last message. The timeline is recorded only in groups with Rust peers.
        var lastReceivedAt = bond.LastReceivedAt ?? host.Now;
        var lastEntry = host.HasHadRustPeer ? _timeline.EstimateLastReplicatedEntry(bond.Peer, lastReceivedAt) ?? _lastEntryOnLostPeers : host.Log.Last;
        if (lastReceivedAt >= _firstDisconnect.At) // the peer was still reachable after the previous partition began, so this is a new one
            _firstDisconnect = (host.Now, host.Committed.Index);

        // The member also has the entries that it has acknowledged. Count only the committed ones, because an entry without a quorum may
        // be missing from the log of the other side's new leader.
        var acknowledgedIndex = new LogIndex(Math.Min(host.GetMatchIndex(bond).Value, _firstDisconnect.Committed.Value));
        if (acknowledgedIndex > lastEntry.Index)
            lastEntry = new LogCursor(host.Log.TermAt(acknowledgedIndex) ?? lastEntry.Term, acknowledgedIndex);
        if (lastEntry.Index > _lastEntryOnLostPeers.Index)
            _lastEntryOnLostPeers = lastEntry;
    }

    /// <summary>Called before a member receives a snapshot or missing entries from this node.</summary>
    public void OnCatchUpServing(BondView bond)
    {
        _logEndAtIsolation = null;
        _replicatingPeers.Add(bond.Peer);
    }

    /// <summary>
    /// Records that a snapshot has replaced the log. If the snapshot comes from another side of a partition, this node does not know which
    /// members that side has lost, so it assumes that they have the whole snapshot.
    /// </summary>
    public void OnLogReplaced(LogCursor lastIncluded, bool isSameHistory)
    {
        _logEndAtIsolation = null;
        if (isSameHistory)
            return;
        _lastEntryOnLostPeers = lastIncluded;
        _timeline.Clear();
        _replicatingPeers.Clear();
    }

    // Null means that there is no bound, so the other argument is returned.
    private static LogCursor? GetEarlier(LogCursor? first, LogCursor? second) => first is null || second?.Index < first.Value.Index ? second : first;

    private static bool HasDotNetLeader(ISyncHost host) =>
        host.IsLeader || (host.Leader is { } leader && host.Bonds.Find(leader) is { SupportsExtensions: true });

    /// <summary>
    /// Whether the remote log probably comes from another side of a partition. <paramref name="entry"/> is the only known entry of that
    /// log, if any.
    /// </summary>
    private bool IsFromOtherSide(ISyncHost host, LogCursor? entry)
    {
        // A remote log that extends the local log within the same term is from this side. The exception is if the lost peers have no local
        // entry: they may then have bootstrapped their own log, with the same term.
        var extendsLocalLog = entry is { } remoteEntry && remoteEntry.Term == host.Committed.Term && remoteEntry.Index >= host.Committed.Index;
        if (extendsLocalLog && !_lastEntryOnLostPeers.Index.IsZero)
            return false;

        // An entry from a past term in which this node saw no leader may come from a side that this node has not yet reconnected to.
        var lastPastTermWithLeader = _lastTwoTermsWithLeader.Last == host.Term ? _lastTwoTermsWithLeader.Previous : _lastTwoTermsWithLeader.Last;
        var isOtherSide = entry is { Term: var term } && term < host.Term && term > host.Log.Last.Term && term > lastPastTermWithLeader;

        // A newly connected member that does not replicate the local log also suggests that a partition has just healed.
        foreach (var bond in host.Bonds)
            isOtherSide |= IsNewBond(bond, host.Now) && !_replicatingPeers.Contains(bond.Peer);
        return isOtherSide;
    }

    private void AddUniqueTerm(Term term)
    {
        if (_uniqueTerms.Count == MaxUniqueTerms)
            _uniqueTerms.RemoveAt(0);
        _uniqueTerms.Add(term);
    }

    private void RecordLogEndAndLeader(ISyncHost host)
    {
        if (!host.HasHadRustPeer)
            return;
        _timeline.Record(host.Now, host.Log.Last, host.IsOnline ? host.Leader : null);
        if (host.Leader is not null && host.Term != _lastTwoTermsWithLeader.Last)
            _lastTwoTermsWithLeader = (_lastTwoTermsWithLeader.Last, host.Term);
    }
}
