using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Carries merges out.</summary>
internal interface IMergeWatch
{
    /// <summary>A history has ended here; <see cref="Merge.Next"/> says what to execute.</summary>
    void Began(Merge merge);

    /// <summary>Readers are about to see something else than these items; null = the items themselves from now on.</summary>
    void Previewed(Tree<StoredItem> items, CollectionState? preview);
}
