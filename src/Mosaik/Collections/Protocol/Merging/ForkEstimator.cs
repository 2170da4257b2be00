using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Estimates the fork point when term histories do not determine it: Rust members send none, and two Rust leaders can share a term. The
/// estimate is the last local entry that can have been replicated to the other side.
/// </summary>
internal sealed class ForkEstimator
{
    private const int MaxUniqueTerms = 256;

    private static readonly TimeSpan NewBondTime = TimeSpan.FromSeconds(10);

    private readonly LogTimeline _timeline = new();

    // Terms that a .NET member has led. Such a term has no second leader.
    private readonly List<Term> _uniqueTerms = [];

    // Bonded members that have requested the local log, or were bonded when it was empty.
    private readonly HashSet<PeerId> _served = [];

    // The last entry that unreachable members have. The local log grows for seconds before their loss is detected.
    private LogCursor _replicatedToLost;

    // The first bond loss of the latest partition, and the commit index before the losses shrank the quorum.
    private (TimeSpan At, LogIndex Committed) _firstLoss;

    // The end of the log when this node lost its last bond; null if it has served a member since.
    private LogCursor? _isolatedAt;
    private (Term Previous, Term Last) _termsWithLeader;
    private bool _hasStarted;
    private bool _hasCommitted;

    /// <summary>Whether a bond is so new that its peer may still turn out to have another log.</summary>
    public static bool IsNew(BondView bond, TimeSpan now) => now < bond.EstablishedAt + NewBondTime;

    /// <summary>Reconstructs a causal history from the end of a Rust leader's log. All later entries have that leader's term.</summary>
    public static CausalHistory? HistoryOfRustLeader(ISyncHost host, CausalHistory local, LogCursor? end, LogCursor anchor) =>
        !HasDotNetLeader(host) && end is { } last && (last == anchor || (last.Index < anchor.Index && last.Term <= anchor.Term))
            ? local.Towards(last)
            : null;

    public bool IsUnique(Term term) => _uniqueTerms.LastIndexOf(term) >= 0;

    /// <summary>Whether term and index identify all local entries from an index on.</summary>
    public bool AreUnique(ISyncHost host, CausalHistory local, LogIndex from) =>
        !host.IsMixed || local.Terms.All.All(end => end.Index < from || end.Term.IsZero || IsUnique(end.Term));

    /// <summary>
    /// Estimates the fork point from the result of the term histories (<paramref name="found"/>), the leader's upper
    /// <paramref name="bound"/>, and the local bounds.
    /// </summary>
    public (LogCursor? Fork, bool IsExact) Estimate(ISyncHost host, CausalHistory local, CausalHistory? remote, LogCursor? found, LogCursor? bound)
    {
        // A remote history without a common term starts with a snapshot from Rust members.
        var isFromRust = found is null && host.IsMixed && (remote is not null || !HasDotNetLeader(host));
        var replicated = Earlier(_isolatedAt, isFromRust && IsOtherSide(host, bound ?? remote?.Terms.All[0]) ? _replicatedToLost : null);
        if (replicated == LogCursor.Zero || found == LogCursor.Zero)
            return (LogCursor.Zero, true);
        var fork = Earlier(found ?? remote?.Terms.LastUpTo(host.Committed.Term), Earlier(bound, replicated));
        return (fork, found is { } common && AreUnique(host, local, common.Index));
    }

    public void OnAdvance(ISyncHost host)
    {
        // A previous process may have replicated the whole restored log.
        if (!_hasStarted)
            (_isolatedAt, _replicatedToLost) = (host.Bonds.Count == 0 ? host.Log.Last : null, host.Log.Last);
        _hasStarted = true;
        Sample(host);
    }

    public void OnCommitted(ISyncHost host)
    {
        // A joining member does not know which members the group has lost before.
        if (!_hasCommitted && !host.IsLeader)
            _replicatedToLost = host.Log.Last;
        _hasCommitted = true;
        Sample(host);
        if (!IsUnique(host.Term) && HasDotNetLeader(host))
            AddUnique(host.Term);
    }

    /// <summary>
    /// Records the terms of .NET leaders that this node did not follow. Only such leaders preserve command tags, and only their terms are
    /// claimed.
    /// </summary>
    public void OnFetched(SnapshotOffer offer, CausalHistory local, CollectionCore core)
    {
        var tagged = offer.Suffix?.Entries.Where(entry => MergeMarker.IsTagged(core, entry.Bytes.Span)).Select(static entry => entry.Term) ?? [];
        var claimed = local.Terms.All.Select(static end => end.Term).Where(term => offer.CausalHistory?.Claimed[term.Value] > 0);
        foreach (var term in tagged.Concat(claimed).Where(term => term != Term.One && !IsUnique(term)))
            AddUnique(term);
    }

    /// <summary>Records a new bond. If its peer already has the whole log, it receives further entries without requesting them.</summary>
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
        var heardAt = bond.LastHeardAt ?? host.Now;
        var last = host.IsMixed ? _timeline.LastReplicatedTo(bond.Peer, heardAt) ?? _replicatedToLost : host.Log.Last;
        if (heardAt >= _firstLoss.At)
            _firstLoss = (host.Now, host.Committed.Index);

        // If less than a quorum has acknowledged an entry, the other side may elect a leader without it.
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
    /// Records that a snapshot replaces the log. For a snapshot from another side of a partition, the members that it lost are unknown.
    /// </summary>
    public void OnReplaced(LogCursor anchor, bool isSameHistory)
    {
        _isolatedAt = null;
        if (isSameHistory)
            return;
        _replicatedToLost = anchor;
        _timeline.Clear();
        _served.Clear();
    }

    private static LogCursor? Earlier(LogCursor? one, LogCursor? other) => one is null || other?.Index < one.Value.Index ? other : one;

    private static bool HasDotNetLeader(ISyncHost host) =>
        host.IsLeader || (host.Leader is { } leader && host.Bonds.Find(leader) is { IsExtended: true });

    /// <summary>Whether the remote log, of which at most one entry is known, probably comes from another side of a partition.</summary>
    private bool IsOtherSide(ISyncHost host, LogCursor? entry)
    {
        // The remote log continues the local one, unless the two were bootstrapped separately.
        if (entry?.Term == host.Committed.Term && entry?.Index >= host.Committed.Index && !_replicatedToLost.Index.IsZero)
            return false;

        // The entry has a term whose leader this node never knew. The current leader may have it from a side that this node has not met yet.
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
