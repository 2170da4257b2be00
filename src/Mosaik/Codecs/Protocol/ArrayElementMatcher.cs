namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Matches each element of an updated JSON array to its <i>origin</i>: the stored element that it was derived from. The caller then copies
/// the origin's <i>unknown properties</i>, which another version of the application wrote and this version dropped when deserializing.
/// For example, if <c>[{Id:1}, {Id:2, Note:"x"}]</c> is updated to <c>[{Id:2}]</c>, the unknown <c>Note</c> must move to index 0
/// (docs/guides/serialization.md#two-releases-in-one-collection).
/// </summary>
/// <remarks>A <i>fingerprint</i> is a canonical string of the known properties. Throughout, i is a stored index and j an updated index.</remarks>
internal sealed class ArrayElementMatcher(JsonView[] storedElements, JsonView[] updatedElements)
{
    private const long MaxPairs = 1 << 20; // limits the pairwise comparison of edited elements

    private readonly JsonView?[] _origins = new JsonView?[updatedElements.Length];
    private readonly SortedSet<int> _unmatchedStored = [.. Enumerable.Range(0, storedElements.Length)];
    private readonly SortedSet<int> _unmatchedUpdated = [.. Enumerable.Range(0, updatedElements.Length)];

    /// <summary>
    /// Returns the origin of each updated element, with null for a new element. Returns null instead of an array if the match is ambiguous,
    /// so that unknown properties could be lost or copied to the wrong element.
    /// </summary>
    public JsonView?[]? FindOrigins()
    {
        // A JSON property named Id identifies an element, even if the element was edited and moved.
        if (HaveUniqueIds(storedElements) && HaveUniqueIds(updatedElements))
            return TryPairByKey(static element => element.Id) ? _origins : null;

        // Without ids, first pair the unchanged elements. Then pair the elements that were edited but kept their index.
        if (!TryPairByKey(static element => element.Fingerprint))
            return null;
        if (!_unmatchedStored.Any(i => storedElements[i].HasUnknownProperties))
            return _origins;
        if ((long)_unmatchedStored.Count * _unmatchedUpdated.Count > MaxPairs)
            return null;
        foreach (var i in _unmatchedStored.Where(IsEditedInPlace).ToArray())
            Pair(i, i);

        // The remaining stored elements count as removed, which is safe only if no remaining updated element resembles them.
        var mayLoseProperties = _unmatchedStored.Any(i => storedElements[i].HasUnknownProperties && _unmatchedUpdated.Any(j => MayBeEdit(i, j)));
        return mayLoseProperties ? null : _origins;
    }

    private static bool HaveUniqueIds(JsonView[] elements) =>
        elements.Select(static element => element.Id).OfType<string>().Distinct(StringComparer.Ordinal).Count() == elements.Length;

    private bool TryPairByKey(Func<JsonView, string?> keySelector)
    {
        var candidates = _unmatchedUpdated.ToLookup(j => keySelector(updatedElements[j]), StringComparer.Ordinal);
        foreach (var storedGroup in _unmatchedStored.ToLookup(i => keySelector(storedElements[i]), StringComparer.Ordinal))
        {
            // Elements with the same key are paired in order. If their number has changed, those that kept their index are paired first.
            int[] storedIndexes = [.. storedGroup];
            int[] updatedIndexes = [.. candidates[storedGroup.Key]];
            var hasCountChanged = storedIndexes.Length != updatedIndexes.Length;
            int[] unmovedIndexes = hasCountChanged ? [.. storedIndexes.Intersect(updatedIndexes)] : [];
            if (hasCountChanged && IsAmbiguous(storedIndexes, updatedIndexes.Length, unmovedIndexes.Length))
                return false;
            var storedInPairingOrder = unmovedIndexes.Union(storedIndexes);
            var updatedInPairingOrder = unmovedIndexes.Union(updatedIndexes);
            foreach (var (i, j) in storedInPairingOrder.Zip(updatedInPairingOrder))
                Pair(i, j);
        }

        return true;
    }

    // Elements with the same key look identical to this application version, but their unknown properties may differ. If the update has
    // added or removed some of these elements, only their indexes can tell which is which.
    private bool IsAmbiguous(int[] storedIndexes, int updatedCount, int unmovedCount)
    {
        if (updatedCount == 0 || unmovedCount == storedIndexes.Length)
            return false; // all were removed, or all kept their index
        if (storedElements.Length == updatedElements.Length && unmovedCount == updatedCount)
            return false; // some were overwritten, and the others kept their index
        if (!Array.Exists(storedIndexes, i => storedElements[i].HasUnknownProperties))
            return false;

        // After an addition, any element could be the new one. After a removal, the choice matters only if the stored elements differ.
        return updatedCount > storedIndexes.Length
            || storedIndexes.DistinctBy(i => storedElements[i].Json.GetRawText(), StringComparer.Ordinal).Skip(1).Any();
    }

    private void Pair(int i, int j)
    {
        _origins[j] = storedElements[i];
        _unmatchedStored.Remove(i);
        _unmatchedUpdated.Remove(j);
    }

    private int CountEqualProperties(int i, int j) => storedElements[i].KnownProperties.Count(
        property => property.Value.Fingerprint == updatedElements[j].KnownProperties.GetValueOrDefault(property.Key)?.Fingerprint);

    // The first declared property usually identifies an object that has no id.
    private bool HasSameFirstProperty(int i, int j) => storedElements[i].HasSameType(updatedElements[j])
        && storedElements[i].FirstPropertyFingerprint == updatedElements[j].FirstPropertyFingerprint;

    // Whether the stored and the updated element at an index resemble each other more than they resemble any other unmatched element.
    private bool IsEditedInPlace(int index)
    {
        if (!_unmatchedUpdated.Contains(index) || !HasSameFirstProperty(index, index))
            return false;
        return !_unmatchedStored.Any(i => IsRivalPair(i, index)) && !_unmatchedUpdated.Any(j => IsRivalPair(index, j));

        bool IsRivalPair(int i, int j) => i != j && HasSameFirstProperty(i, j) && CountEqualProperties(i, j) >= CountEqualProperties(index, index);
    }

    // An edit is plausible if the elements share their index, their first property, or at least half of their properties.
    private bool MayBeEdit(int i, int j) => storedElements[i].HasSameType(updatedElements[j])
        && (i == j || HasSameFirstProperty(i, j) || 2 * CountEqualProperties(i, j) >= storedElements[i].KnownProperties.Count);
}
