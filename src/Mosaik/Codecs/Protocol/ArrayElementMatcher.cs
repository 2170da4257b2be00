namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Matches each element of an updated JSON array to the stored element that it was derived from (its origin). This lets an update preserve
/// unknown properties, which another version of the application has written (docs/guides/serialization.md#two-releases-in-one-collection).
/// </summary>
internal sealed class ArrayElementMatcher(JsonView[] storedElements, JsonView[] updatedElements)
{
    // Limits the pairwise comparison of edited elements without ids. In this class, i is a stored index and j is an updated index.
    private const long MaxPairs = 1 << 20;

    private readonly JsonView?[] _origins = new JsonView?[updatedElements.Length];
    private readonly SortedSet<int> _unmatchedStored = [.. Enumerable.Range(0, storedElements.Length)], _unmatchedUpdated = [.. Enumerable.Range(0, updatedElements.Length)];

    /// <summary>
    /// Returns the origin of each updated element, with null for a new element. Returns null instead of an array if the match is ambiguous,
    /// so that unknown properties could be lost or copied to the wrong element.
    /// </summary>
    public JsonView?[]? FindOrigins()
    {
        // Match by id if possible, and otherwise by fingerprint, a canonical string of the properties that this version knows.
        if (HaveUniqueIds(storedElements) && HaveUniqueIds(updatedElements))
            return TryPairByKey(static element => element.Id) ? _origins : null;
        if (!TryPairByKey(static element => element.Fingerprint))
            return null;
        if (!_unmatchedStored.Any(i => storedElements[i].HasUnknownProperties))
            return _origins;
        if ((long)_unmatchedStored.Count * _unmatchedUpdated.Count > MaxPairs)
            return null;
        foreach (var i in _unmatchedStored.Where(IsEditedInPlace).ToArray())
            Pair(i, i);
        return _unmatchedStored.Any(i => storedElements[i].HasUnknownProperties && _unmatchedUpdated.Any(j => MayBeEdit(i, j))) ? null : _origins;
    }

    private static bool HaveUniqueIds(JsonView[] elements) => elements.Select(static element => element.Id).OfType<string>().Distinct(StringComparer.Ordinal).Count() == elements.Length;

    private bool TryPairByKey(Func<JsonView, string?> keySelector)
    {
        var candidates = _unmatchedUpdated.ToLookup(j => keySelector(updatedElements[j]), StringComparer.Ordinal);
        foreach (var storedGroup in _unmatchedStored.ToLookup(i => keySelector(storedElements[i]), StringComparer.Ordinal))
        {
            int[] storedIndexes = [.. storedGroup], updatedIndexes = [.. candidates[storedGroup.Key]], unmovedIndexes = storedIndexes.Length == updatedIndexes.Length ? [] : [.. storedIndexes.Intersect(updatedIndexes)];

            // These elements look identical to this application version, but their unknown properties may differ. If the update has added
            // or removed some of them, they can be matched only by array index. Fail if the indexes are ambiguous too.
            if (updatedIndexes.Length > 0 && storedIndexes.Length != updatedIndexes.Length && unmovedIndexes.Length < storedIndexes.Length && (storedElements.Length != updatedElements.Length || unmovedIndexes.Length < updatedIndexes.Length)
                && Array.Exists(storedIndexes, i => storedElements[i].HasUnknownProperties) && (updatedIndexes.Length > storedIndexes.Length || storedIndexes.DistinctBy(i => storedElements[i].Json.GetRawText(), StringComparer.Ordinal).Skip(1).Any()))
                return false;
            foreach (var (i, j) in unmovedIndexes.Union(storedIndexes).Zip(unmovedIndexes.Union(updatedIndexes)))
                Pair(i, j);
        }

        return true;
    }

    private void Pair(int i, int j)
    {
        _origins[j] = storedElements[i];
        _unmatchedStored.Remove(i);
        _unmatchedUpdated.Remove(j);
    }

    private int CountEqualProperties(int i, int j) => storedElements[i].KnownProperties.Count(member => member.Value.Fingerprint == updatedElements[j].KnownProperties.GetValueOrDefault(member.Key)?.Fingerprint);

    // The first declared property usually identifies an object that has no id.
    private bool HasSameFirstProperty(int i, int j) => storedElements[i].HasSameType(updatedElements[j]) && storedElements[i].FirstPropertyFingerprint == updatedElements[j].FirstPropertyFingerprint;

    private bool IsEditedInPlace(int i) => _unmatchedUpdated.Contains(i) && HasSameFirstProperty(i, i)
        && !_unmatchedStored.Any(other => other != i && HasSameFirstProperty(other, i) && CountEqualProperties(other, i) >= CountEqualProperties(i, i))
        && !_unmatchedUpdated.Any(other => other != i && HasSameFirstProperty(i, other) && CountEqualProperties(i, other) >= CountEqualProperties(i, i));

    private bool MayBeEdit(int i, int j) => storedElements[i].HasSameType(updatedElements[j]) && (i == j || HasSameFirstProperty(i, j) || 2 * CountEqualProperties(i, j) >= storedElements[i].KnownProperties.Count);
}
