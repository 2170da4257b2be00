using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Replays the local and remote logs on a scratch state machine after a network partition, to find out what each entry changed. Only merges
/// need this information, so normal writes do not record it.
/// </summary>
internal sealed class Replay(CollectionCore core, MergeScope scope, List<RetainedRange> local, LogSuffix? remote)
{
    private CollectionState? _atFork = scope.ForkIndex == 0 ? CollectionState.Empty : null;
    private CollectionState? _base = scope.BaseIndex == 0 ? CollectionState.Empty : null;

    /// <summary>
    /// The state at the fork point (the last entry that both logs share). If that state is no longer retained, this is the first retained
    /// state after it.
    /// </summary>
    public Tree<StoredItem> AtFork => _atFork?.Items ?? default;

    /// <summary>
    /// The state at the merge base. If that state is no longer retained, this is the first retained state after it. With a later state, the
    /// merge may miss changes, but never makes incorrect changes.
    /// </summary>
    public Tree<StoredItem> Base => _base?.Items ?? default;

    public ulong BaseIndex => _base?.Revision ?? 0;

    public bool IsBaseExact => BaseIndex == scope.BaseIndex;

    public bool HasBothLogs => HasRemoteLog && ContiguousAfter <= scope.ForkIndex;

    /// <summary>The index after which the local log is retained without a gap.</summary>
    public ulong ContiguousAfter { get; } = local.Where((segment, i) => i == 0 || local[i - 1].End != segment.State.Revision).Last().State.Revision;

    /// <summary>
    /// Whether the remote entries and the state at the fork point are both available. If false, the changes that <see cref="Remote"/>
    /// reports are approximate.
    /// </summary>
    public bool HasRemoteLog => remote?.Fork == scope.ForkIndex && _atFork?.Revision == scope.ForkIndex;

    /// <summary>Replays the local log, which determines <see cref="AtFork"/> and <see cref="Base"/>. It may start before the fork point.</summary>
    public IEnumerable<AppliedEntry> Local()
    {
        foreach (var (state, entries) in local)
        {
            var index = state.Revision;
            core.Restore(state);
            Capture(index);
            foreach (var entry in entries)
            {
                yield return Apply(entry, ++index, scope.LocalLineage);
                Capture(index);
            }
        }
    }

    /// <summary>Replays the remote log after the fork point, if the leader has sent it. <see cref="Local"/> must have run.</summary>
    public IEnumerable<AppliedEntry> Remote()
    {
        core.Restore(_atFork ?? CollectionState.Empty);
        return remote?.Entries.Select((entry, i) => Apply(entry, remote.Fork + 1 + (ulong)i, scope.RemoteLineage)) ?? [];
    }

    private AppliedEntry Apply(LogEntry entry, ulong index, UniqueId? lineage)
    {
        var command = entry.Bytes.ToArray();
        var before = core.FreezeItems();
        var marker = core.Apply(command) is { } request ? MergeMarker.Of(request, command) : null;
        return new AppliedEntry(EntryId.Of(entry.Term, index, lineage), command, before, core.FreezeItems(), MergeMarker.IsTagged(core, command), marker);
    }

    private void Capture(ulong index)
    {
        if (index >= scope.ForkIndex)
            _atFork ??= core.Freeze(index);
        if (index >= scope.BaseIndex)
            _base ??= core.Freeze(index);
    }
}

/// <summary>A log entry with the states before and after it. <c>IsMergeCommand</c> is false for the application's commands.</summary>
internal sealed record AppliedEntry(EntryId Id, byte[] Command, Tree<StoredItem> Before, Tree<StoredItem> After, bool IsTagged, MergeMarker? Marker)
{
    /// <summary>The cost of replaying the entry, in the work units that <see cref="Installation"/> uses to slice its work.</summary>
    public int Steps => 1 + (Command.Length / 64);
}
