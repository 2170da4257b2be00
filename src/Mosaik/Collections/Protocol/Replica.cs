using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Applies committed commands to one member's copy of a collection, and publishes an immutable state after each batch. It also takes and
/// installs the snapshots for catch-up.
/// </summary>
/// <param name="core">The rules.</param>
/// <param name="self">This node.</param>
/// <param name="clock">
/// The wall clock. It decides whether an old request of a snapshot is still answered, and nothing about the state.
/// </param>
/// <param name="replayGuard">How old such a request may be.</param>
internal sealed class Replica(CollectionCore core, PeerId self, Func<DateTimeOffset> clock, TimeSpan replayGuard)
{
    private List<TakenSnapshot> _taken = [];

    /// <summary>The rules.</summary>
    public CollectionCore Core => core;

    /// <summary>What merging needs; null where nothing is ever taken back, or nothing merged.</summary>
    public History? History { get; init; }

    /// <summary>Is told about snapshots.</summary>
    public ISyncWatch? Watch { get; set; }

    /// <summary>Receives every new state, before anybody hears that its commands are done.</summary>
    public Action<CollectionState>? Publish { get; set; }

    /// <summary>Applies commands of one term, the first of which has a given place.</summary>
    /// <param name="commands">The commands.</param>
    /// <param name="first">The place.</param>
    /// <param name="areDone">Takes of each whether it <see cref="CollectionCore.IsDone"/>.</param>
    public void Apply(ReadOnlySpan<ReadOnlyMemory<byte>> commands, LogCursor first, Span<bool> areDone)
    {
        var index = first.Index.Value;
        for (var i = 0; i < commands.Length; i++)
        {
            var asked = core.Apply(commands[i]);
            History?.OnCommand(commands[i], new LogCursor(first.Term, new LogIndex(index)), asked, core);

            // The state right after the request, whatever else is in the batch: so all members offer the same.
            if (asked is { } request && request.Requester != self && (clock() - request.RequestedAt).Duration() <= replayGuard)
            {
                var anchor = new LogCursor(first.Term, new LogIndex(index));
                _taken.Add(new TakenSnapshot(request.Requester, anchor, core.FreezeItems(), History?.CausalHistory.At(anchor)));
            }

            areDone[i] = core.IsDone;
            index++;
        }

        var state = core.Freeze(index - 1);
        state = History?.OnState(state, first.Term) ?? state;
        Publish?.Invoke(state);
    }

    /// <summary>The snapshots since the last call.</summary>
    public List<TakenSnapshot> TakeSnapshots()
    {
        if (_taken.Count == 0)
            return [];
        (var taken, _taken) = (_taken, []);
        return taken;
    }

    /// <summary>The command with which a member gets a snapshot of everybody.</summary>
    public byte[] Ask(PeerId requester) => core.Encode(new SnapshotRequest(requester, clock()));

    /// <summary>Replaces the state by that of a snapshot.</summary>
    /// <param name="items">Its items.</param>
    /// <param name="anchor">Its place in the log.</param>
    /// <param name="installation">What <see cref="History"/> has made of it.</param>
    public void Install(Tree<StoredItem> items, LogCursor anchor, Installation installation)
    {
        core.Load(items);
        var state = core.Freeze(anchor.Index.Value);
        state = History?.OnInstalled(state, anchor, installation) ?? state;
        Publish?.Invoke(state);
    }
}
