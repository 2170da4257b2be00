using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Sync;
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

    // Terms that a .NET member has led. Only these name entries for certain where there are Rust members.
    private readonly List<Term> _uniqueTerms = [];
    private readonly FormerValues _former = new();

    private CollectionState _state = CollectionState.Empty;
    private long _bytes;
    private Merge? _merge;
    private Term _submittedIn;

    /// <summary>What the state has come from.</summary>
    public Ancestry Ancestry { get; private set; } = Ancestry.Since(LogCursor.Zero);

    /// <summary>States of the past.</summary>
    public Checkpoints Checkpoints { get; } = new(options);

    /// <summary>Which entries can have got to others.</summary>
    public Reach Reach { get; } = new();

    /// <summary>Whether changes of a history that has ended here are still to be written.</summary>
    public bool IsMerging => _merge is { IsOver: false };

    /// <summary>A command was applied to the replica's core.</summary>
    public void OnCommand(byte[] command, Term term, ulong index, SnapshotRequest? request, CollectionCore core)
    {
        _bytes += command.Length;
        if (request is null)
        {
            if (_merge is not { IsOver: false } merge)
                return;
            merge.AreSignaturesKept = !merge.Scope.IsMixed || _uniqueTerms.Contains(term);
            merge.OnCommand(command, new LogCursor(term, new LogIndex(index)), core.FreezeItems());
        }
        else if (MergeMarker.Of(request.Value, command) is { } marker)
        {
            Ancestry.Note(marker, index);
            if (_merge is { IsOver: false })
                _merge.OnMarker(marker, Ancestry.Merged);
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
        Reach.OnCommitted(host);
        if ((_uniqueTerms is [.., var last] && last == host.Term) || !IsLedByExtended(host))
            return;
        if (_uniqueTerms.Count == MaxUniqueTerms)
            _uniqueTerms.RemoveAt(0);
        _uniqueTerms.Add(host.Term);
    }

    /// <summary>Time passes.</summary>
    public void OnAdvance(ISyncHost host)
    {
        Reach.OnAdvance(host);
        Checkpoints.Expire(host.Now);
    }

    /// <summary>A member is there.</summary>
    public void OnBondUp(ISyncHost host, BondView bond)
    {
        Checkpoints.OnBack(bond.Peer, host.Now);
        Reach.OnBondUp(host, bond);
    }

    /// <summary>A member is gone.</summary>
    public void OnBondDown(ISyncHost host, BondView bond)
    {
        if (!bond.HasDeparted)
            Checkpoints.OnLost(bond.Peer, host.Now);
        Reach.OnBondDown(host, bond);
        _merge?.OnLeaderLost();
    }

    /// <summary>A command of this node is about to go to the leader. False: it has to wait until this node has the leader's history.</summary>
    public bool TryPrepare(ISyncHost host, ReadOnlyMemory<byte> command)
    {
        // It would meet a state without the earlier writes of this node, which a merge would then bring behind it.
        if (!host.Online && !host.Committed.Index.IsZero)
            return false;
        if (_merge is not { IsOver: false } merge)
            return true;
        if (_submittedIn != host.Term)
            merge.OnLeaderLost();
        _submittedIn = host.Term;
        if (merge.Prerequisites(command.ToArray(), _state) is { Count: > 0 } commands)
            host.Precede([.. commands]);
        return true;
    }

    /// <summary>Where the history of a member parts from this one; null when that is too long ago.</summary>
    public LogCursor? PartingWith(ISyncHost host, Ancestry? theirs, UniqueId? lineage) =>
        host.LineageToSend is { } founding && lineage is not null && founding != lineage ? LogCursor.Zero
        : theirs is null ? null
        : Ancestry.LastShared(theirs);

    /// <summary>The entries between a parting and a snapshot; null when some are not kept, or they are too many.</summary>
    public Past? PastBetween(ISyncHost host, LogIndex parting, LogIndex anchor) =>
        parting < anchor && Checkpoints.Entries(parting.Value, anchor.Value, host.Log, Past.MaxBytes) is var entries
            && (ulong)entries.Count == anchor.Value - parting.Value
            ? new Past(parting.Value, entries)
            : null;

    /// <summary>Finds out what the own history has that a fetched state lacks.</summary>
    /// <param name="host">The group, still with the own log.</param>
    /// <param name="items">The state.</param>
    /// <param name="offer">What was said of it.</param>
    /// <param name="lineage">Its founding.</param>
    /// <param name="bound">The last entry that both logs can have, if the leader has said so.</param>
    public Installation Prepare(ISyncHost host, Tree<StoredItem> items, SnapshotOffer offer, UniqueId? lineage, LogCursor? bound)
    {
        var (founding, theirs) = (host.LineageToSend, offer.Ancestry);
        var (shared, isCertain) = FindShared(host, theirs, lineage, bound);
        var kept = host.KeptBefore(offer.Anchor, lineage, shared)?.Index;
        var parting = kept ?? host.Committed.Index;
        var ancestry = theirs ?? AncestryOfRust(host, bound, offer.Anchor);
        var past = offer.Past?.Parting == parting.Value ? offer.Past : null;

        // Where a leader agrees, the states of the past are worth more to later merges than the doubt about a term of Rust.
        var certain = isCertain || past is not null ? parting.Value : default(ulong?);
        if (kept is null && !IsMerging)
            return new Installation(items, []) { Ancestry = ancestry, Shared = shared, Certain = certain, Past = past };

        // Where terms do not name entries nobody can say what is merged already.
        var told = AreUnique(host, parting.Next) ? theirs : null;
        var known = told is null ? new VersionVector() : VersionVector.Union(told.Merged, told.After(default, lineage));
        var unfinished = _merge is { IsOver: false } && !known.Covers(_merge.Scope.Lost) ? _merge : null;
        var scope = ScopeOf(parting, founding, told, known, unfinished) with
        {
            HasNames = told is not null,
            Known = known,
            Lineage = lineage,
            IsMixed = host.IsMixed,
            IsCertain = isCertain || kept is null,
        };
        var merged = Math.Max(parting.Value, told is null ? 0 : Ancestry.LastIn(told.Merged, founding));
        var seen = VersionVector.Union(Ancestry.Merged, Ancestry.After(default, founding), unfinished?.Scope.Lost ?? new());
        var replay = new Replay(rules(), parting.Value, merged, items, new KeyVersions(seen));
        var core = rules();
        Merge merge = core is VecCore ? new ElementMerge(core, self, scope) : new EntryMerge(core, self, scope);

        // Where nothing was merged into either history all their writes are their own, and the states say enough.
        var hasMerges = unfinished is not null || Math.Max(Ancestry.LastMarker, told?.LastMarker ?? 0) > parting.Value;
        var hasVersions = scope.HasNames && isCertain;
        var steps = replay.Inherit(_former.Before(parting.Value))
            .Concat(replay.Run(Checkpoints.From(parting.Value, host.Log, _state), founding))
            .Concat(unfinished?.HandOver(replay) ?? [])
            .Concat(hasMerges && past is not null && hasVersions ? replay.Follow(past, lineage, known) : [])
            .Concat(core is not VecCore && !hasVersions && offer.Past is { } entries ? replay.Earlier.Read(entries) : [])
            .Concat(core is VecCore && theirs?.LastMarker > parting.Value && offer.Past is { } markers ? merge.FindWriter(markers, rules()) : [])
            .Concat(Compare(merge, replay, items, unfinished));
        return new Installation(items, steps)
        {
            Ancestry = ancestry,
            Shared = shared,
            Certain = certain,
            Past = past,
            Merge = merge,
            Superseded = scope.HasNames ? null : replay.Superseded,
        };
    }

    /// <summary>The own log is about to be replaced by one that begins behind an anchor.</summary>
    public void Leave(ISyncHost host, LogCursor anchor, Installation installation)
    {
        Reach.OnReplaced(anchor, isSameHistory: installation.Merge is null && !host.Committed.Index.IsZero);
        if (installation.Certain is { } shared)
            Checkpoints.Rewind(shared, installation.Past?.Entries ?? [], host.Log, host.Now);
        else
            Checkpoints.Clear();
    }

    /// <summary>The replica has another state; returns what readers are to see.</summary>
    /// <param name="state">The state.</param>
    /// <param name="anchor">Its place in the log.</param>
    /// <param name="installation">What <see cref="Prepare"/> has made of it.</param>
    public CollectionState OnInstalled(CollectionState state, LogCursor anchor, Installation installation)
    {
        Ancestry = installation.Ancestry?.At(anchor) ?? Ancestry.Since(anchor);
        if (installation.Superseded is { } values)
            _former.Keep(values, anchor.Index.Value);
        if (installation.Merge is { } merge)
        {
            if (_merge is { IsOver: false } earlier)
            {
                earlier.Overtake();
                merge.Report.Include(earlier.Report);
            }

            watch.Began(_merge = merge);
        }

        return Show(state);
    }

    private static LogCursor? Earlier(LogCursor? one, LogCursor? other) => one is null || other?.Index < one.Value.Index ? other : one;

    private static bool IsLedByExtended(ISyncHost host) =>
        host.IsLeader || (host.Leader is { } leader && host.Bonds.Find(leader) is { IsExtended: true });

    /// <summary>The last entry that a fetched state can have of the own history, and whether it certainly has it.</summary>
    private (LogCursor? Shared, bool IsCertain) FindShared(ISyncHost host, Ancestry? theirs, UniqueId? lineage, LogCursor? bound)
    {
        var found = PartingWith(host, theirs, lineage);

        // An ancestry without a common term begins with a state that has come from Rust members.
        var isUntold = found is null && host.IsMixed && (theirs is not null || !IsLedByExtended(host));
        var sent = Earlier(Reach.OfAll, isUntold ? Reach.OfOtherPart(host, bound ?? theirs?.Terms.All[0]) : null);
        found = sent == LogCursor.Zero ? sent : found;
        var isCertain = found == LogCursor.Zero || (found is { } common && AreUnique(host, common.Index));
        return (Earlier(found ?? theirs?.Terms.LastUpTo(host.Committed.Term), Earlier(bound, sent)), isCertain);
    }

    /// <summary>For members that come later. A Rust leader says where its log ends, and all behind that is of its own term.</summary>
    private Ancestry? AncestryOfRust(ISyncHost host, LogCursor? end, LogCursor anchor) =>
        !IsLedByExtended(host) && end is { } last && (last == anchor || (last.Index < anchor.Index && last.Term <= anchor.Term))
            ? Ancestry.Towards(last)
            : null;

    private bool AreUnique(ISyncHost host, LogIndex from) => !host.IsMixed || Ancestry.TermsFrom(from).All(_uniqueTerms.Contains);

    private MergeScope ScopeOf(LogIndex parting, UniqueId? founding, Ancestry? theirs, VersionVector known, Merge? unfinished)
    {
        if (theirs is null)
            return new MergeScope(new(), new(), IsClaimed: false, IsCrossed: false);
        var lost = VersionVector.Union(Ancestry.Merged, unfinished?.Scope.Lost ?? new(), Ancestry.After(parting, founding)).Beyond(known);
        var open = Ancestry.Claimed.Beyond(Ancestry.Merged);
        var touched = VersionVector.Union(open.Beyond(known), lost);

        // A turn that was open at the parting goes on in both histories, without a further marker.
        var claimed = Ancestry.LastMarker > parting.Value ? Ancestry.Claimed : open;
        var brought = VersionVector.Union(claimed, unfinished?.Scope.Lost ?? new());
        var isCrossed = brought.Overlaps(known) || brought.Overlaps(theirs.Claimed);
        return new MergeScope(lost, touched, theirs.Claimed.Beyond(theirs.Merged).Overlaps(lost), isCrossed);
    }

    private IEnumerable<int> Compare(Merge merge, Replay replay, Tree<StoredItem> theirs, Merge? unfinished)
    {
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
        if (!IsMerging)
            _merge = null;
        return _merge?.Preview(state.Revision) ?? state;
    }
}
