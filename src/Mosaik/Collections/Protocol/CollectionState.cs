using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>The immutable content of a collection at one log index. Readers use it without locks, for as long as they need it.</summary>
internal class CollectionState(ulong revision, Tree<StoredItem> items, Tree<StoredItem> byPriority)
{
    private object? _view;

    /// <summary>Before the first entry.</summary>
    public static CollectionState Empty { get; } = new(0, default, default);

    /// <summary>The index of the last entry it contains; 0 before the first.</summary>
    public ulong Revision => revision;

    /// <summary>
    /// The items: in the order of their keys, by position, or the only one. Snapshots have them in this order.
    /// </summary>
    public Tree<StoredItem> Items => items;

    /// <summary>Priority queues: the same items, the lowest priority first.</summary>
    public Tree<StoredItem> ByPriority => byPriority;

    /// <summary>
    /// Whether nothing was written in between: entries of the log that change nothing, such as requests of snapshots, leave the tree
    /// as it is.
    /// </summary>
    public virtual bool HasItemsOf(CollectionState other) => ReferenceEquals(items.Root, other.Items.Root);

    /// <summary>The state with its types, made once.</summary>
    public TView View<TView, TCodec>(TCodec values, Func<CollectionState, TCodec, TView> make)
        where TView : class
    {
        if (_view is TView known)
            return known;
        var view = make(this, values);
        if (this != Empty) // all collections share it, whatever their codecs
            _view = view;
        return view;
    }
}
