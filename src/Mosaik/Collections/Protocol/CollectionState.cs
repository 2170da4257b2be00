using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>The immutable content of a collection at one log index. Readers use it without locks, for as long as they need it.</summary>
internal class CollectionState(ulong revision, Tree<StoredItem> items, Tree<StoredItem> byPriority)
{
    private object? _view;
    private KeyFormIndexer? _indexer; // null unless a replica has published the state
    private KeyFormIndex? _formIndex; // threads that race to fill this cache create equivalent objects

    /// <summary>The state before the first log entry.</summary>
    public static CollectionState Empty { get; } = new(0, default, default);

    /// <summary>
    /// A placeholder that is published while the state has been released to free memory for an incoming snapshot. It must not be mistaken
    /// for an empty collection.
    /// </summary>
    public static CollectionState Unloaded { get; } = new(0, default, default);

    /// <summary>The index of the last applied log entry, or 0 if there is none.</summary>
    public ulong Revision => revision;

    /// <summary>The items, in key order for a keyed collection and otherwise by position. Snapshots use the same order.</summary>
    public Tree<StoredItem> Items => items;

    /// <summary>For a priority queue, the same items in ascending priority order.</summary>
    public Tree<StoredItem> ByPriority => byPriority;

    /// <summary>An object that identifies this state without keeping its items alive.</summary>
    public object Identity { get; } = new();

    /// <summary>
    /// Whether both states reference the same tree of items. This is the case if only no-op log entries, such as snapshot requests, lie
    /// between them.
    /// </summary>
    public virtual bool HasSameItemsAs(CollectionState other) => ReferenceEquals(items.Root, other.Items.Root);

    /// <summary>Makes this state the latest one of a replica. It must not have been published yet.</summary>
    public void Attach(KeyFormIndexer indexer) => (_indexer, _formIndex) = (indexer, indexer.Follow(items));

    /// <summary>Returns the items whose keys are forms of a key.</summary>
    public List<StoredItem> FindForms(IKeyForms forms, ReadOnlySpan<byte> key)
    {
        if (items.Count == 0)
            return [];
        if (_formIndex is not { } index || index.Forms != forms)
            _formIndex = index = (_indexer ?? new()).GetIndex(forms, items);
        return index.Find(key);
    }

    /// <summary>Returns the typed view of this state, which is created once and cached.</summary>
    public TView GetOrCreateView<TView, TCodec>(TCodec codec, Func<CollectionState, TCodec, TView> create)
        where TView : class
    {
        if (_view is TView cachedView)
            return cachedView;
        var view = create(this, codec);
        if (this != Empty) // Empty is shared by collections with different codecs
            _view = view;
        return view;
    }
}
