using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Merging;

// Users see the preview, and their commands meet the state.
internal sealed partial class EntryMerge
{
    // Keys whose changes are on their way before a user's command.
    private readonly HashSet<ulong> _ahead = [];

    // Keys for which a user's command may find another value than its caller saw, and do nothing: it counts all the same.
    private readonly HashSet<ulong> _yielding = [];

    /// <inheritdoc/>
    public override List<byte[]> Prerequisites(byte[] command, CollectionState state)
    {
        if (!HasWork || MergeMarker.IsSigned(Rules, command))
            return [];

        // A value that is written once changes the state alone, and the removal of a new key the preview alone.
        var portion = new Portion(this);
        foreach (var change in Try(command, Preview(0)).Concat(Try(command, state)))
        {
            var name = KeyVersions.NameOf(Rules, change.Either);
            if (portion.IsFull)
                _yielding.Add(name);
            else if (!_ahead.Contains(name) && portion.TryAdd(change.Either))
                _ahead.Add(name);
        }

        return portion.IsEmpty ? [] : portion.ToCommands();
    }

    /// <inheritdoc/>
    public override void OnLeaderLost() => _ahead.Clear();

    /// <summary>What a command would change in a state.</summary>
    private IEnumerable<TreeChange<StoredItem>> Try(byte[] command, CollectionState state)
    {
        var preview = Preview(0);
        Rules.Restore(state);
        Rules.Apply(command);
        var after = Rules.FreezeItems();
        Rules.Restore(preview);
        return Rules.Changes(state.Items, after);
    }

    /// <summary>Takes into the preview what a user's command has found done already in the state.</summary>
    private void YieldTo(byte[] command, EntryName write, Tree<StoredItem> items)
    {
        foreach (var change in _yielding.Count > 0 ? Try(command, Preview(0)) : [])
        {
            var (key, name) = (change.Either, KeyVersions.NameOf(Rules, change.Either));
            if (!StoredItem.AreSame(change.After, Rules.Find(items, key)) || !_yielding.Remove(name))
                continue;
            _overwritten.Add(Replay.HashOf(Rules, key, change.Before));
            _versions.OnChanged(name, key, write, isOfMerge: false);
            Rules.Put(key, change.After);
        }
    }
}
