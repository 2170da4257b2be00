using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Estimates the fork point: the last entry that two logs shared before a network partition. Comparing the logs' term histories normally
/// gives the exact point, but Rust members send no term history, and two Rust leaders can use the same term. The estimate is the last local
/// entry that could have been replicated to the other side.
/// </summary>
internal sealed class ForkEstimator
{
    private const int MaxUniqueTerms = 256;

    private static readonly TimeSpan NewBondTime = TimeSpan.FromSeconds(10);

    private readonly LogTimeline _timeline = new();

    // The terms that had a .NET leader. Each such term is unique: no other leader has used it.
    private readonly List<Term> _uniqueTerms = [];

    // The connected members that replicate the local log: they have requested a catch-up from this node, or connected while the log was
    // empty.
    private readonly HashSet<PeerId> _served = [];

    // The last entry that was replicated to members that are now unreachable. It can be well before the end of the local log, because
    // detecting a lost member takes seconds.
    private LogCursor _replicatedToLost;

    // When the first connection was lost in the latest partition, and the commit index at that time, before the quorum shrank.
    private (TimeSpan At, LogIndex Committed) _firstLoss;

    // The end of the log when this node lost its last connection. Reset to null once this node has sent its state to another member.
    private LogCursor? _isolatedAt;
    private (Term Previous, Term Last) _termsWithLeader;
    private bool _hasStarted;
    private bool _hasCommitted;

    /// <summary>
    /// Whether a bond (a connection between two members) is so recent that the peer's log may still turn out to have diverged.
    /// </summary>
    public static bool IsNew(BondView bond, TimeSpan now) => now < bond.EstablishedAt + NewBondTime;

    /// <summary>
    /// Reconstructs the causal history of a Rust leader's log from its last known entry, <paramref name="end"/>. All later entries have
    /// that leader's term. Returns null if the leader runs .NET or the entry does not fit the snapshot.
    /// </summary>
    public static CausalHistory? HistoryOfRustLeader(ISyncHost host, CausalHistory local, LogCursor? end, LogCursor lastIncluded) =>
        !HasDotNetLeader(host) && end is { } last && (last == lastIncluded || (last.Index < lastIncluded.Index && last.Term <= lastIncluded.Term))
            ? local.Towards(last)
            : null;

    public bool IsUnique(Term term) => _uniqueTerms.LastIndexOf(term) >= 0;

    /// <summary>Whether all local entries from an index on are uniquely identified by their term and index.</summary>
    public bool AreUnique(ISyncHost host, CausalHistory local, LogIndex from) =>
        !host.IsMixed || local.Terms.All.All(end => end.Index < from || end.Term.IsZero || IsUnique(end.Term));

    /// <summary>
    /// Estimates the fork point as the earliest of three bounds: the result of comparing the term histories (<paramref name="found"/>), the
    /// leader's upper <paramref name="bound"/>, and the last entry that this node could have replicated.
    /// </summary>
    public (LogCursor? Fork, bool IsExact) Estimate(ISyncHost host, CausalHistory local, CausalHistory? remote, LogCursor? found, LogCursor? bound)
    {
        // If the remote history has no term in common with the local history, it starts at a snapshot that came from Rust members.
        var isFromRust = found is null && host.IsMixed && (remote is not null || !HasDotNetLeader(host));
        var replicated = Earlier(_isolatedAt, isFromRust && IsOtherSide(host, bound ?? remote?.Terms.All[0]) ? _replicatedToLost : null);
        if (replicated == LogCursor.Zero || found == LogCursor.Zero)
            return (LogCursor.Zero, true);
        var fork = Earlier(found ?? remote?.Terms.LastUpTo(host.Committed.Term), Earlier(bound, replicated));
        return (fork, found is { } common && AreUnique(host, local, common.Index));
    }

    public void OnAdvance(ISyncHost host)
    {
        // After a restart, assume that the whole restored log may have been replicated.
        if (!_hasStarted)
            (_isolatedAt, _replicatedToLost) = (host.Bonds.Count == 0 ? host.Log.Last : null, host.Log.Last);
        _hasStarted = true;
        Sample(host);
    }

    public void OnCommitted(ISyncHost host)
    {
        // A joining member does not know which members were lost before it joined, so it assumes that they have the whole log.
        if (!_hasCommitted && !host.IsLeader)
            _replicatedToLost = host.Log.Last;
        _hasCommitted = true;
        Sample(host);
        if (!IsUnique(host.Term) && HasDotNetLeader(host))
            AddUnique(host.Term);
    }

    /// <summary>
    /// Learns from a snapshot offer which other terms had a .NET leader. A term had a .NET leader if it contains a command with a merge
    /// tag, because Rust leaders strip those tags. The same is true if a merge has claimed entries of the term.
    /// </summary>
    public void OnFetched(SnapshotOffer offer, CausalHistory local, CollectionCore core)
    {
        var tagged = offer.Suffix?.Entries.Where(entry => MergeMarker.IsTagged(core, entry.Bytes.Span)).Select(static entry => entry.Term) ?? [];
        var claimed = local.Terms.All.Select(static end => end.Term).Where(term => offer.CausalHistory?.Claimed[term.Value] > 0);
        foreach (var term in tagged.Concat(claimed).Where(term => term != Term.One && !IsUnique(term)))
            AddUnique(term);
    }

    /// <summary>
    /// Records a new connection. A peer whose log is already up to date receives further entries without requesting a catch-up.
    /// </summary>
    public void OnBondUp(ISyncHost host, BondView bond)
    {
        if (host.Log.Last.Index.IsZero)
            _served.Add(bond.Peer);
        if (_isolatedAt == host.Log.Last)
            _isolatedAt = null;
    }

    public void OnBondDown(ISyncHost host, BondView bond)
    {
        _served.Remove(bond.Peer);
        if (host.Bonds.Count == 0)
            _isolatedAt ??= host.Log.Last;
        if (bond.HasDeparted)
            return;
        var lastReceivedAt = bond.LastHeardAt ?? host.Now;
        var last = host.IsMixed ? _timeline.LastReplicatedTo(bond.Peer, lastReceivedAt) ?? _replicatedToLost : host.Log.Last;
        if (lastReceivedAt >= _firstLoss.At)
            _firstLoss = (host.Now, host.Committed.Index);

        // Count only committed entries. An entry without a quorum may be missing from the log of the other side's new leader.
        var acknowledged = new LogIndex(Math.Min(host.MatchIndexOf(bond).Value, _firstLoss.Committed.Value));
        if (acknowledged > last.Index)
            last = new LogCursor(host.Log.TermAt(acknowledged) ?? last.Term, acknowledged);
        if (last.Index > _replicatedToLost.Index)
            _replicatedToLost = last;
    }

    /// <summary>Called before a member receives a snapshot or missing entries from this node.</summary>
    public void OnServing(BondView bond)
    {
        _isolatedAt = null;
        _served.Add(bond.Peer);
    }

    /// <summary>
    /// Records that a snapshot has replaced the log. If the snapshot comes from another side of a partition, this node does not know which
    /// members that side has lost, so it assumes that they have the whole snapshot.
    /// </summary>
    public void OnReplaced(LogCursor lastIncluded, bool isSameHistory)
    {
        _isolatedAt = null;
        if (isSameHistory)
            return;
        _replicatedToLost = lastIncluded;
        _timeline.Clear();
        _served.Clear();
    }

    private static LogCursor? Earlier(LogCursor? one, LogCursor? other) => one is null || other?.Index < one.Value.Index ? other : one;

    private static bool HasDotNetLeader(ISyncHost host) =>
        host.IsLeader || (host.Leader is { } leader && host.Bonds.Find(leader) is { IsExtended: true });

    /// <summary>
    /// Whether the remote log probably comes from another side of a partition. <paramref name="entry"/> is the only known entry of that
    /// log, if any.
    /// </summary>
    private bool IsOtherSide(ISyncHost host, LogCursor? entry)
    {
        // The remote log extends the local log within the same term. This does not apply if the two logs were bootstrapped separately.
        if (entry?.Term == host.Committed.Term && entry?.Index >= host.Committed.Index && !_replicatedToLost.Index.IsZero)
            return false;

        // If this node never saw a leader in the entry's term, the entry may come from a side that this node has not yet reconnected to.
        var lastKnown = _termsWithLeader.Last == host.Term ? _termsWithLeader.Previous : _termsWithLeader.Last;
        var isOtherSide = entry is { Term: var term } && term < host.Term && term > host.Log.Last.Term && term > lastKnown;
        foreach (var bond in host.Bonds)
            isOtherSide |= IsNew(bond, host.Now) && !_served.Contains(bond.Peer);
        return isOtherSide;
    }

    private void AddUnique(Term term)
    {
        if (_uniqueTerms.Count == MaxUniqueTerms)
            _uniqueTerms.RemoveAt(0);
        _uniqueTerms.Add(term);
    }

    private void Sample(ISyncHost host)
    {
        if (!host.IsMixed)
            return;
        _timeline.Record(host.Now, host.Log.Last, host.Online ? host.Leader : null);
        if (host.Leader is not null && host.Term != _termsWithLeader.Last)
            _termsWithLeader = (_termsWithLeader.Last, host.Term);
    }
}
