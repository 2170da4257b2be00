using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Applies committed commands to one member's copy of a collection. <paramref name="core"/> holds the mutable items. After each batch, they
/// are frozen into an immutable state, which is published to readers.
/// </summary>
/// <remarks>
/// A lagging member catches up by requesting a snapshot through the log. The other members take the snapshot when they apply the request,
/// unless it is older than <paramref name="maxRequestAge"/>. The wall clock is used only to timestamp requests and check their age.
/// </remarks>
internal sealed class Replica(CollectionCore core, PeerId localPeer, Func<DateTimeOffset> clock, TimeSpan maxRequestAge)
{
    private readonly KeyFormIndexer _keyForms = new();
    private List<TakenSnapshot> _takenSnapshots = [];

    public CollectionCore Core => core;

    public long HeapBytes => core.HeapBytes + _keyForms.HeapBytes;

    /// <summary>The history needed to merge changes after a network partition, or null if merging is disabled.</summary>
    public MergeHistory? MergeHistory { get; init; }

    public ISnapshotSyncObserver? Observer { get; set; }

    /// <summary>Called with each new state, before the writes that produced the state complete.</summary>
    public Action<CollectionState>? Publish { get; set; }

    /// <summary>
    /// Applies consecutive commands of one term. Each result says whether the command's condition held, as in a compare-and-swap.
    /// </summary>
    public void Apply(ReadOnlySpan<ReadOnlyMemory<byte>> commands, LogCursor firstEntry, Span<bool> results)
    {
        var index = firstEntry.Index.Value;
        for (var i = 0; i < commands.Length; i++)
        {
            var snapshotRequest = core.Apply(commands[i]); // null for any other command
            MergeHistory?.OnCommandApplied(commands[i], new LogCursor(firstEntry.Term, new LogIndex(index)), snapshotRequest, core);

            // Take the snapshot at the request's log index. Batch boundaries differ between members, and all members must offer the same
            // state.
            if (snapshotRequest is { } request && request.Requester != localPeer && (clock() - request.RequestedAt).Duration() <= maxRequestAge)
            {
                var lastIncluded = new LogCursor(firstEntry.Term, new LogIndex(index));
                _takenSnapshots.Add(
                    new TakenSnapshot(request.Requester, lastIncluded, core.FreezeItems(), MergeHistory?.CausalHistory.ExtendTo(lastIncluded)));
            }

            results[i] = core.LastCommandSucceeded;
            index++;
        }

        var state = core.Freeze(index - 1);
        state = MergeHistory?.OnBatchApplied(state, firstEntry.Term) ?? state;
        PublishState(state);
    }

    public void PublishState(CollectionState state)
    {
        state.Attach(_keyForms);
        Publish?.Invoke(state);
    }

    public List<TakenSnapshot> DrainSnapshots()
    {
        if (_takenSnapshots.Count == 0)
            return [];
        (var snapshots, _takenSnapshots) = (_takenSnapshots, []);
        return snapshots;
    }

    /// <summary>Encodes the command that makes all members take a snapshot for the requester.</summary>
    public byte[] EncodeSnapshotRequest(PeerId requester) => core.Encode(new SnapshotRequest(requester, clock()));

    /// <summary>Replaces the items with a snapshot. <paramref name="installation"/> is needed only to update <see cref="MergeHistory"/>.</summary>
    public void Install(Tree<StoredItem> items, LogCursor lastIncluded, PendingSnapshotInstall installation)
    {
        core.Load(items);
        _keyForms.Reset();
        var state = core.Freeze(lastIncluded.Index.Value);
        state = MergeHistory?.OnSnapshotInstalled(state, lastIncluded, installation) ?? state;
        PublishState(state);
    }

    /// <summary>
    /// Releases the items to free memory for an incoming snapshot. Returns false, and keeps the state, if there is at most one item.
    /// </summary>
    public bool TryUnload()
    {
        if (core.Count <= 1)
            return false;
        core.Load(default);
        _keyForms.Reset();
        Publish?.Invoke(CollectionState.Unloaded);
        return true;
    }
}

/// <summary>
/// A snapshot that was taken for a lagging member. The last log entry that it includes is that member's snapshot request.
/// <c>CausalHistory</c> records which writes the items reflect, so that a merge after a network partition can find the missing ones.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TakenSnapshot(PeerId Requester, LogCursor LastIncluded, Tree<StoredItem> Items, CausalHistory? CausalHistory);

/// <summary>
/// A lagging member's request for a snapshot, timestamped by the leader. The request is appended to the log as a command, so that all
/// members take the snapshot at the same log index.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SnapshotRequest(PeerId Requester, DateTimeOffset RequestedAt);
