using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The changes of a history that has ended on this member, until they are in the one that goes on: by ordinary commands
/// (docs/protocol/collections.md#merging).
/// </summary>
/// <remarks>
/// All members of the part that gave way have such a merge. They take turns by <see cref="MergeMarker"/>s: the first claim in the log
/// writes, the others watch their work shrink, and one of them takes over when it stops shrinking.
/// </remarks>
/// <param name="rules">A core of its own.</param>
/// <param name="self">This node.</param>
/// <param name="scope">What it is about.</param>
internal abstract class Merge(CollectionCore rules, PeerId self, MergeScope scope)
{
    /// <summary>How many commands or elements one call has at most: those of users take turns with them.</summary>
    public const int PortionCount = 1024;

    /// <summary>After how many bytes it ends.</summary>
    protected const int PortionBytes = 256 * 1024;

    /// <summary>Longer than a command is on its way before it is given up.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(3);

    private bool _isTaken = scope.IsClaimed;
    private PeerId? _writer;
    private bool _hasProgress = true;
    private TimeSpan _waitsUntil;
    private bool _isInDoubt;
    private bool _hasSaidDone;

    /// <summary>What it is about.</summary>
    public MergeScope Scope => scope;

    /// <summary>What has become of the changes so far.</summary>
    public MergeReport Report { get; } = new();

    /// <summary>Whether nothing is left to do.</summary>
    public bool IsOver { get; private set; }

    /// <summary>Whether another merge has taken over what was left.</summary>
    public bool IsOvertaken { get; private set; }

    /// <summary>Whether the leader keeps the bytes behind commands. A Rust one drops them.</summary>
    public bool AreSignaturesKept { get; set; } = true;

    /// <summary>Whether there are changes to write.</summary>
    public abstract bool HasWork { get; }

    /// <summary>The rules of the kind.</summary>
    protected CollectionCore Rules => rules;

    /// <summary>Whether the member that writes may bring the same changes, or earlier ones of the same history.</summary>
    protected bool IsShared { get; private set; } = scope.MayBeBegun;

    /// <summary>Whether this member writes.</summary>
    protected bool IsOwnTurn => _writer == self;

    /// <summary>Finds out what is to be written; yields how much work each step was.</summary>
    /// <param name="replay">The states of the past.</param>
    /// <param name="own">The last state of the history that ends.</param>
    /// <param name="theirs">That of the one that goes on.</param>
    /// <param name="unfinished">An earlier merge into the history that ends.</param>
    public abstract IEnumerable<int> Compare(Replay replay, CollectionState own, Tree<StoredItem> theirs, Merge? unfinished);

    /// <summary>The history into which it writes ends, too: tells the next merge what its entries do not. Yields like <see cref="Compare"/>.</summary>
    public virtual IEnumerable<int> HandOver(Replay next) => [];

    /// <summary>The command of an entry was applied, which has led to these items.</summary>
    public abstract void OnCommand(byte[] command, LogCursor entry, Tree<StoredItem> items);

    /// <summary>What has to go before a command of this node, so that it does to the state what it would do to what its caller has seen.</summary>
    public virtual List<byte[]> Prerequisites(byte[] command, CollectionState state) => [];

    /// <summary>What was sent may not arrive.</summary>
    public virtual void OnLeaderLost()
    {
        // A call that has failed says so by itself.
    }

    /// <summary>What readers see instead of a state; null = that state.</summary>
    public virtual CollectionState? Preview(ulong revision) => null;

    /// <summary>A marker was applied.</summary>
    /// <param name="marker">The marker.</param>
    /// <param name="merged">All that is merged by now.</param>
    public void OnMarker(MergeMarker marker, VersionVector merged)
    {
        if (marker.Kind == MergeMarkerKind.Versions)
        {
            _hasProgress |= marker.Member == _writer;
            OnVersions(marker.Versions);
        }
        else if (marker.Kind == MergeMarkerKind.Done)
        {
            var isAll = merged.Covers(scope.Lost);
            IsOver |= DropMerged(merged, isAll) && (isAll || (marker.Member == self && _hasSaidDone));
            if (_writer is null || _writer == marker.Member)
                (_isTaken, _writer, IsShared) = (false, null, false);
        }
        else if (!_isTaken || marker.Kind == MergeMarkerKind.Takeover)
        {
            (_isTaken, _writer, _hasProgress) = (true, marker.Member, true);
            IsShared = !IsOwnTurn && (scope.Lost.IsEmpty || marker.Entries.IsEmpty || marker.Entries.Overlaps(scope.Touched));
            if (marker.Kind == MergeMarkerKind.Takeover)
                OnTakeover();
        }
    }

    /// <summary>Learns whose turn it is. Else it would write after a claim that the others pass over, and so would one of them.</summary>
    /// <param name="past">The last entries of the history that goes on.</param>
    /// <param name="core">A core to read them with.</param>
    public IEnumerable<int> FindWriter(Past past, CollectionCore core)
    {
        MergeMarker? turn = null;
        foreach (var entry in past.Entries)
        {
            var command = entry.Bytes.ToArray();
            var marker = core.Apply(command) is { } request ? MergeMarker.Of(request, command) : null;
            turn = marker?.Kind switch
            {
                MergeMarkerKind.Claim => turn ?? marker,
                MergeMarkerKind.Takeover => marker,
                MergeMarkerKind.Done when marker.Member == turn?.Member => null,
                _ => turn,
            };
            yield return 1 + (command.Length / Replay.BytesPerStep);
        }

        if (turn is not null && turn.Member != self)
            OnMarker(turn with { Kind = MergeMarkerKind.Claim }, new());
    }

    /// <summary>What to execute next, as one call; nothing = ask again in a while.</summary>
    /// <param name="now">The time.</param>
    /// <param name="rank">How many members come before this one, so that they do not take over at once.</param>
    public List<byte[]> Next(TimeSpan now, int rank)
    {
        if (!_isTaken)
            return Mark(MergeMarkerKind.Claim);
        if (!IsOwnTurn)
        {
            if (_hasProgress)
                (_hasProgress, _waitsUntil) = (false, now + Patience + TimeSpan.FromSeconds(rank));
            return now < _waitsUntil ? [] : Mark(MergeMarkerKind.Takeover);
        }

        // Once this has come back, so has whatever was carried out of the call that failed.
        if (_isInDoubt)
            return Mark(MergeMarkerKind.Takeover);
        if (NextPortion() is { Count: > 0 } portion)
            return portion;
        _hasSaidDone = true;
        return Mark(MergeMarkerKind.Done);
    }

    /// <summary>The call has ended.</summary>
    /// <param name="isExecuted">False: it may have been, or not.</param>
    public virtual void OnCallEnded(bool isExecuted) => _isInDoubt = !isExecuted;

    /// <summary>Nothing is to be written.</summary>
    public void End() => IsOver = true;

    /// <summary>A command is too large for any message: what is left is lost.</summary>
    public void GiveUp() => (IsOver, Report.IsComplete) = (true, false);

    /// <summary>The history into which it writes has been replaced.</summary>
    public void Overtake() => IsOver = IsOvertaken = true;

    /// <summary>The next commands; none when all is written.</summary>
    protected abstract List<byte[]> NextPortion();

    /// <summary>A member has taken the turn from another one, whose commands may still be on their way.</summary>
    protected virtual void OnTakeover()
    {
        // Commands that compare do no harm when they come twice.
    }

    /// <summary>A marker has announced versions.</summary>
    protected virtual void OnVersions(IReadOnlyList<KeyVersion> versions)
    {
        // Only keys have some.
    }

    /// <summary>A member is done: drops the changes that it has dealt with. False when others are left.</summary>
    /// <param name="merged">All that is merged by now.</param>
    /// <param name="isAll">Whether that is all that this merge is about.</param>
    protected virtual bool DropMerged(VersionVector merged, bool isAll) => true;

    /// <summary>The marker that goes before commands.</summary>
    protected byte[] Announce(IReadOnlyList<KeyVersion> versions) => new MergeMarker(MergeMarkerKind.Versions, self, new()) { Versions = versions }.Encode(rules);

    /// <summary>Whether a command is one of a merge, as far as that can be told.</summary>
    protected bool MayBeMerging(byte[] command) => !AreSignaturesKept || MergeMarker.IsSigned(rules, command);

    /// <summary>Somebody has written one of the changes.</summary>
    protected void OnProgress() => _hasProgress = true;

    // Who may have overlooked changes must not keep others from looking for them.
    private List<byte[]> Mark(MergeMarkerKind kind) =>
        [new MergeMarker(kind, self, kind != MergeMarkerKind.Done ? scope.Touched : Report.IsComplete ? scope.Lost : new()).Encode(rules)];
}
