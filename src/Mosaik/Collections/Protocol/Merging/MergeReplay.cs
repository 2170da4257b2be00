using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// After a network partition, the remote log wins, and the writes of the rolled-back local log are merged into it. This class replays both
/// logs on a scratch state machine (<c>core</c>) to find out what each entry changed, which normal writes do not record.
/// </summary>
/// <remarks>
/// <para>Example: the logs agree up to entry 100, the <i>fork point</i>. The local log ends at 120, and another member has already merged it
/// up to 110, the <i>merge base</i>. Entries 111 to 120 remain to be merged.</para>
/// </remarks>
/// <param name="core">The scratch state machine.</param>
/// <param name="scope">The fork point, the merge base and the ids (lineages) of the two logs.</param>
/// <param name="localRanges">The retained parts of the local log, possibly with gaps. Each is a past state with the entries that follow it.</param>
/// <param name="remoteSuffix">The end of the remote log, or null if the leader has not sent it.</param>
internal sealed class MergeReplay(CollectionCore core, MergeScope scope, List<RetainedRange> localRanges, LogSuffix? remoteSuffix)
{
    private CollectionState? _forkState = scope.ForkIndex == 0 ? CollectionState.Empty : null;
    private CollectionState? _baseState = scope.BaseIndex == 0 ? CollectionState.Empty : null;

    /// <summary>
    /// The state at the fork point (the last entry that both logs share). If that state is no longer retained, this is the first retained
    /// state after it.
    /// </summary>
    public Tree<StoredItem> ForkItems => _forkState?.Items ?? default;

    /// <summary>
    /// The state at the merge base (the fork point, or the last local entry that is already merged). If that state is no longer retained,
    /// this is the first retained state after it. The merge may then miss changes, but never makes incorrect changes.
    /// </summary>
    public Tree<StoredItem> BaseItems => _baseState?.Items ?? default;

    public ulong BaseIndex => _baseState?.Revision ?? 0;

    public bool IsBaseExact => BaseIndex == scope.BaseIndex;

    public bool HasBothLogs => HasRemoteLog && ContiguousAfterIndex <= scope.ForkIndex;

    /// <summary>The index after which the local log is retained without a gap.</summary>
    public ulong ContiguousAfterIndex { get; } = FindStartAfterLastGap(localRanges);

    /// <summary>
    /// Whether the remote entries and the state at the fork point are both available. If false, the changes that <see cref="ReplayRemoteLog"/>
    /// reports are approximate.
    /// </summary>
    public bool HasRemoteLog => remoteSuffix?.ForkIndex == scope.ForkIndex && _forkState?.Revision == scope.ForkIndex;

    /// <summary>Replays the local log, which determines <see cref="ForkItems"/> and <see cref="BaseItems"/>. It may start before the fork point.</summary>
    public IEnumerable<AppliedEntry> ReplayLocalLog()
    {
        foreach (var (state, entries) in localRanges)
        {
            var index = state.Revision;
            core.Restore(state);
            CaptureForkAndBase(index);
            foreach (var entry in entries)
            {
                yield return Apply(entry, ++index, scope.LocalLineage);
                CaptureForkAndBase(index);
            }
        }
    }

    /// <summary>Replays the remote log after the fork point, if the leader has sent it. <see cref="ReplayLocalLog"/> must have run.</summary>
    public IEnumerable<AppliedEntry> ReplayRemoteLog()
    {
        core.Restore(_forkState ?? CollectionState.Empty);
        return remoteSuffix?.Entries.Select((entry, i) => Apply(entry, remoteSuffix.ForkIndex + 1 + (ulong)i, scope.RemoteLineage)) ?? [];
    }

    private static ulong FindStartAfterLastGap(List<RetainedRange> ranges)
    {
        var i = ranges.Count - 1;
        while (i > 0 && ranges[i - 1].EndIndex == ranges[i].State.Revision)
            i--;
        return ranges[i].State.Revision;
    }

    private AppliedEntry Apply(LogEntry entry, ulong index, UniqueId? lineage)
    {
        var command = entry.Bytes.ToArray();
        var before = core.FreezeItems();

        // A marker is a no-op entry with which members coordinate a merge. It is disguised as an expired snapshot request, so that members
        // that cannot merge ignore it. Apply returns such a request, and null for any other command.
        var marker = core.Apply(command) is { } request ? MergeMarker.FromSnapshotRequest(request, command) : null;
        var id = EntryId.Create(entry.Term, index, lineage);
        return new AppliedEntry(id, command, before, After: core.FreezeItems(), MergeMarker.HasMergeTag(core, command), marker);
    }

    private void CaptureForkAndBase(ulong index)
    {
        if (index >= scope.ForkIndex)
            _forkState ??= core.Freeze(index);
        if (index >= scope.BaseIndex)
            _baseState ??= core.Freeze(index);
    }
}

/// <summary>A log entry with the states before and after it.</summary>
/// <remarks>An entry is an application's write, a rolled-back write that a merge has repeated (<c>IsMergeCommand</c>), or a marker.</remarks>
internal sealed record AppliedEntry(EntryId Id, byte[] Command, Tree<StoredItem> Before, Tree<StoredItem> After, bool IsMergeCommand, MergeMarker? Marker)
{
    /// <summary>The estimated cost of replaying the entry, so that a long merge can pause regularly: one unit, plus one per 64 bytes.</summary>
    public int ReplayCost => 1 + (Command.Length / 64);
}
