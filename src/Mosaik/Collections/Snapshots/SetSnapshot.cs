using System.Collections;
using Mosaik.Codecs.Decoding;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// An immutable snapshot of a set. Taking a snapshot copies nothing, and keeping one costs only memory.
/// </summary>
/// <remarks>
/// The order of the elements is arbitrary, but the same on all members. Elements of a reference type are shared by all
/// readers on this node, so do not modify them.
/// </remarks>
/// <typeparam name="T">The type of the elements.</typeparam>
public sealed class SetSnapshot<T> : IReadOnlySet<T>
    where T : notnull
{
    private readonly CollectionState _state;
    private readonly DecodedValueCache? _cache;
    private readonly StoreId _store;

    internal SetSnapshot(CollectionState state, DecodedValueCache? cache, StoreId store) => (_state, _cache, _store) = (state, cache, store);

    /// <summary>Gets the revision of this snapshot.</summary>
    public Revision Revision => new(_state.Revision);

    /// <inheritdoc/>
    public int Count => _state.Items.Count;

    /// <inheritdoc/>
    public bool Contains(T item) => StoredItemReader.TryFind(_state, item, out _);

    /// <inheritdoc/>
    public bool IsSubsetOf(IEnumerable<T> other) => Compare(other).Common == Count;

    /// <inheritdoc/>
    public bool IsProperSubsetOf(IEnumerable<T> other) => Compare(other) is var (common, hasExtraElements) && common == Count && hasExtraElements;

    /// <inheritdoc/>
    public bool IsSupersetOf(IEnumerable<T> other) => RequireNotNull(other).All(Contains);

    /// <inheritdoc/>
    public bool IsProperSupersetOf(IEnumerable<T> other) => Compare(other) is var (common, hasExtraElements) && common < Count && !hasExtraElements;

    /// <inheritdoc/>
    public bool Overlaps(IEnumerable<T> other) => RequireNotNull(other).Any(Contains);

    /// <inheritdoc/>
    public bool SetEquals(IEnumerable<T> other) => Compare(other) is var (common, hasExtraElements) && common == Count && !hasExtraElements;

    /// <inheritdoc/>
    public IEnumerator<T> GetEnumerator()
    {
        foreach (var item in _state.Items)
            yield return DecodeElement(item);
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Returns the changes since <paramref name="previousSnapshot"/>, or all elements if it is null.</summary>
    internal IReadOnlyList<SetChange<T>> GetChangesSince(SetSnapshot<T>? previousSnapshot) =>
    [
        .. TreeDifference.EnumerateChanges(previousSnapshot?._state.Items ?? default, _state.Items, StoredItem.CompareKeys)
            .Where(static c => c.Before is null || c.After is null) // skip elements that were removed and added again
            .Select(c => new SetChange<T>(DecodeElement(c.LatestItem), c.After is not null)),
    ];

    private T DecodeElement(StoredItem item) => StoredItemReader.DecodeKey<T>(item, 0, _cache, _store);

    private static IEnumerable<T> RequireNotNull(IEnumerable<T> other) => other ?? throw new ArgumentNullException(nameof(other));

    /// <summary>
    /// Counts the elements that both collections contain, and reports whether <paramref name="other"/> has additional elements. Elements
    /// are looked up in this set, by their encoded bytes, because <paramref name="other"/> may define equality differently.
    /// </summary>
    private (int Common, bool HasExtraElements) Compare(IEnumerable<T> other)
    {
        var (common, hasExtraElements) = (new HashSet<StoredItem>(ReferenceEqualityComparer.Instance), false);
        foreach (var element in RequireNotNull(other))
        {
            if (element is not null && StoredItemReader.TryFind(_state, element, out var item))
                common.Add(item);
            else
                hasExtraElements = true;
        }

        return (common.Count, hasExtraElements);
    }
}
