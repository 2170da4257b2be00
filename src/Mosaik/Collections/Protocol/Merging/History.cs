using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// What a replica remembers of its past, where parts of a divided network go on by themselves: so that its changes outlive its log when
/// that of another part takes its place (docs/protocol/collections.md#merging).
/// </summary>
/// <param name="rules">Makes a core of the kind.</param>
/// <param name="self">This node.</param>
/// <param name="options">How much of the log is retained.</param>
/// <param name="watch">Carries merges out.</param>
internal sealed class History(Func<CollectionCore> rules, PeerId self, SnapshotSyncOptions options, IMergeWatch watch)
{
    private const int MaxUniqueTerms = 256;

    /// <summary>Longer than parts take to meet in several steps.</summary>
    private static readonly TimeSpan CrossingTime = TimeSpan.FromMinutes(10);

    // Terms that a .NET member has led. Only these name entries for certain where there are Rust members.
    private readonly List<Term> _uniqueTerms = [];

    // What keys have had for a time in the history that ended last, and until when another part may still bring that.
    private (HashSet<UInt128> Values, TimeSpan Until)? _superseded;

    // The last entry that others can have: this node has been alone since, and has given its state to nobody.
    private LogCursor? _lastSent;
    private bool _hasStarted;
    private CollectionState _state = CollectionState.Empty;
    private long _bytes;
    private Merge? _merge;

    /// <summary>What the state has come from.</summary>
    public Ancestry Ancestry { get; private set; } = Ancestry.Since(LogCursor.Zero);

    /// <summary>States of the past.</summary>
    public Checkpoints Checkpoints { get; } = new(options);

    /// <summary>Whether changes of a history that has ended here are still to be written.</summary>
    public bool IsMerging => _merge is { IsOver: false };

    /// <summary>A command was applied to the replica's core.</summary>
    public void OnCommand(byte[] command, ulong index, SnapshotRequest? request, CollectionCore core)
    {
        _bytes += command.Length;
        if (request is null)
        {
            if (_merge is { IsOver: false })
                _merge.OnCommand(command, core.FreezeItems());
        }
        else if (MergeMarker.Of(request.Value, command) is { } marker)
        {
            Ancestry.Note(marker, index);
            _merge?.OnMarker(marker, Ancestry.Merged);
        }
    }

    /// <summary>Commands of a term have led to a state; returns what readers are to see.</summary>
    public CollectionState OnState(CollectionState state, Term term)
    {
        Ancestry.Advance(new LogCursor(term, new LogIndex(state.Revision)));
        return Show(state);
    }

    /// <summary>The log is about to be pruned up to an entry.</summary>
    public void OnCommitted(ISyncHost host, LogIndex pruned)
    {
        Checkpoints.Advance(_state, _bytes, host.Log, pruned, host.Now);
        if (_superseded?.Until <= host.Now)
            _superseded = null;
        if ((_uniqueTerms is [.., var last] && last == host.Term)
            || !(host.IsLeader || (host.Leader is { } leader && host.Bonds.Find(leader) is { IsExtended: true })))
            return;
        if (_uniqueTerms.Count == MaxUniqueTerms)
            _uniqueTerms.RemoveAt(0);
        _uniqueTerms.Add(host.Term);
    }

    /// <summary>Time passes. The first time, the log has what an earlier process has left.</summary>
    public void OnAdvance(ISyncHost host)
    {
        if (!_hasStarted && host.Bonds.Count == 0)
            _lastSent = host.Log.Last;
        _hasStarted = true;
    }

    /// <summary>A member is there.</summary>
    public void OnBondUp(ISyncHost host, PeerId peer)
    {
        Checkpoints.OnBack(peer, host.Now);
        if (_lastSent == host.Log.Last)
            _lastSent = null; // it may have all there is, and then gets what follows
    }

    /// <summary>A member is gone.</summary>
    public void OnBondDown(ISyncHost host, BondView bond)
    {
        if (!bond.HasDeparted)
            Checkpoints.OnLost(bond.Peer, host.Now);
        if (host.Bonds.Count == 0)
            _lastSent ??= host.Log.Last;
    }

    /// <summary>A member is about to get the state, or the entries that it lacks.</summary>
    public void OnServing() => _lastSent = null;

    /// <summary>Finds out what the own history has that a fetched state lacks.</summary>
    /// <param name="host">The group, still with the own log.</param>
    /// <param name="items">The state.</param>
    /// <param name="anchor">Its place in the leader's log.</param>
    /// <param name="theirs">What it has come from, if a member has said so.</param>
    /// <param name="lineage">Its founding.</param>
    /// <param name="bound">The last entry that both logs can have, if the leader has said so.</param>
    public Installation Prepare(
        ISyncHost host, Tree<StoredItem> items, LogCursor anchor, Ancestry? theirs, UniqueId? lineage, LogCursor? bound)
    {
        var founding = host.LineageToSend;
        var isApart = _lastSent == LogCursor.Zero || (founding is not null && lineage is not null && founding != lineage);
        if (_lastSent is { } sent && (bound is null || sent.Index < bound.Value.Index))
            bound = sent;
        var found = isApart ? LogCursor.Zero : theirs is null ? null : Ancestry.LastShared(theirs);
        var isCertain = isApart || (found is { } common && AreUnique(host, common.Index));
        var shared = found is null || bound?.Index < found.Value.Index ? bound : found;
        var kept = host.KeptBefore(anchor, lineage, shared)?.Index;
        var (parting, certain) = (kept ?? host.Committed.Index, isCertain ? (kept ?? host.Committed.Index).Value : default(ulong?));
        if (kept is null && _merge is null)
            return new Installation(items, []) { Ancestry = theirs, Shared = shared, Certain = certain };

        // Where terms do not name entries nobody can say what is merged already.
        var told = AreUnique(host, parting.Next) ? theirs : null;
        var known = told is null ? new VersionVector() : VersionVector.Union(told.Merged, told.After(default, lineage));
        var unfinished = _merge is not null && !known.Covers(_merge.Scope.Lost) ? _merge : null;
        var scope = ScopeOf(parting, founding, told, known, unfinished) with { IsMixed = host.IsMixed, IsCertain = isCertain || kept is null };
        var merged = Math.Max(parting.Value, told is null ? 0 : Ancestry.LastIn(told.Merged, founding));
        var core = rules();
        Merge merge = core is VecCore ? new ElementMerge(core, self, scope) : new EntryMerge(core, self, scope);
        var replay = new Replay(rules, parting.Value, merged, items, known);
        if (scope.IsCrossed || unfinished is not null)
            replay.Superseded.UnionWith(_superseded?.Values ?? []);
        var steps = Compare(merge, replay, Checkpoints.From(parting.Value, host.Log, _state), items, unfinished);
        return new Installation(items, steps) { Ancestry = theirs, Shared = shared, Certain = certain, Merge = merge, Superseded = replay.Superseded };
    }

    /// <summary>The own log is about to be replaced.</summary>
    public void Leave(ISyncHost host, Installation installation)
    {
        _lastSent = null;
        if (installation.Superseded is { } values)
            _superseded = (values, host.Now + CrossingTime);
        if (installation.Certain is { } shared)
            Checkpoints.Rewind(shared, host.Log, host.Now);
        else
            Checkpoints.Clear();
    }

    /// <summary>The replica has another state; returns what readers are to see.</summary>
    /// <param name="state">The state.</param>
    /// <param name="anchor">Its place in the log.</param>
    /// <param name="installation">What <see cref="Prepare"/> has made of it; null = nothing is known of its past, or of the own one.</param>
    public CollectionState OnInstalled(CollectionState state, LogCursor anchor, Installation? installation)
    {
        if (installation is null)
        {
            Checkpoints.Clear();
            _lastSent = null;
        }

        Ancestry = installation?.Ancestry?.At(anchor) ?? Ancestry.Since(anchor);
        if (installation?.Merge is { } merge)
        {
            if (_merge is { } earlier)
            {
                earlier.Overtake();
                merge.Report.Include(earlier.Report);
            }

            watch.Began(_merge = merge);
        }

        return Show(state);
    }

    private bool AreUnique(ISyncHost host, LogIndex from) => !host.IsMixed || Ancestry.TermsFrom(from).All(_uniqueTerms.Contains);

    private MergeScope ScopeOf(LogIndex parting, UniqueId? founding, Ancestry? theirs, VersionVector known, Merge? unfinished)
    {
        if (theirs is null)
            return new MergeScope(new(), new(), IsClaimed: false, IsCrossed: false);
        var lost = VersionVector.Union(Ancestry.Merged, unfinished?.Scope.Lost ?? new(), Ancestry.After(parting, founding)).Beyond(known);
        var touched = VersionVector.Union(Ancestry.Claimed.Beyond(Ancestry.Merged).Beyond(known), lost);
        var brought = VersionVector.Union(Ancestry.LastMarker > parting.Value ? Ancestry.Claimed : new(), unfinished?.Scope.Lost ?? new());
        var isCrossed = brought.Overlaps(known) || brought.Overlaps(theirs.Claimed);
        return new MergeScope(lost, touched, theirs.Claimed.Beyond(theirs.Merged).Overlaps(lost), isCrossed);
    }

    private IEnumerable<int> Compare(Merge merge, Replay replay, List<Stretch> stretches, Tree<StoredItem> theirs, Merge? unfinished)
    {
        foreach (var steps in replay.Run(stretches))
            yield return steps;
        merge.Report.IsComplete = merge.Scope.IsCertain && replay.IsExact;
        foreach (var steps in merge.Compare(replay, _state, theirs, unfinished))
            yield return steps;

        // Entries that have changed nothing in the end are marked, too: a member that has only the first of them would bring their changes.
        if (!merge.HasWork && merge.Scope.Lost.IsEmpty)
            merge.End();
    }

    private CollectionState Show(CollectionState state)
    {
        _state = state;
        if (_merge is not { } merge)
            return state;
        var preview = merge.IsOver ? null : merge.Preview(state.Revision);
        watch.Previewed(state.Items, preview);
        _merge = merge.IsOver ? null : merge;
        return preview ?? state;
    }
}
