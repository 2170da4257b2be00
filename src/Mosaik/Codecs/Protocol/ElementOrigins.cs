namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Matches each element of an updated JSON array to the stored element that it was derived from (its origin). This lets an update preserve
/// unknown properties, which another version of the application has written (docs/guides/serialization.md#two-releases-in-one-collection).
/// </summary>
internal sealed class ElementOrigins(JsonView[] stored, JsonView[] updated)
{
    // Limits the pairwise comparison of edited elements that have no ids.
    private const long MaxPairs = 1 << 20;

    private readonly JsonView?[] _origins = new JsonView?[updated.Length];
    private readonly SortedSet<int> _unmatchedStored = [.. Enumerable.Range(0, stored.Length)], _unmatchedUpdated = [.. Enumerable.Range(0, updated.Length)];

    /// <summary>
    /// Returns the origin of each updated element, with null for a new element. Returns null instead of an array if the match is ambiguous,
    /// so that unknown properties could be lost or copied to the wrong element.
    /// </summary>
    public JsonView?[]? Find()
    {
        if (HaveIds(stored) && HaveIds(updated))
            return PairEqual(static element => element.Id) ? _origins : null;
        if (!PairEqual(static element => element.Fingerprint))
            return null;
        if (!_unmatchedStored.Any(i => stored[i].HasUnknown))
            return _origins;
        if ((long)_unmatchedStored.Count * _unmatchedUpdated.Count > MaxPairs)
            return null;
        foreach (var i in _unmatchedStored.Where(IsEditedInPlace).ToArray())
            Pair(i, i);
        return _unmatchedStored.Any(i => stored[i].HasUnknown && _unmatchedUpdated.Any(j => MayBeEdit(i, j))) ? null : _origins;
    }

    private static bool HaveIds(JsonView[] elements) => elements.Select(static element => element.Id).OfType<string>().Distinct(StringComparer.Ordinal).Count() == elements.Length;

    private bool PairEqual(Func<JsonView, string?> keyOf)
    {
        var candidates = _unmatchedUpdated.ToLookup(j => keyOf(updated[j]), StringComparer.Ordinal);
        foreach (var equal in _unmatchedStored.ToLookup(i => keyOf(stored[i]), StringComparer.Ordinal))
        {
            int[] from = [.. equal], to = [.. candidates[equal.Key]], unmoved = from.Length == to.Length ? [] : [.. from.Intersect(to)];

            // These elements look identical to this application version, but their unknown properties may differ. If the update has added
            // or removed some of them, they can be matched only by array index. Fail if the indexes are ambiguous too.
            if (to.Length > 0 && from.Length != to.Length && unmoved.Length < from.Length && (stored.Length != updated.Length || unmoved.Length < to.Length)
                && Array.Exists(from, i => stored[i].HasUnknown) && (to.Length > from.Length || from.DistinctBy(i => stored[i].Json.GetRawText(), StringComparer.Ordinal).Skip(1).Any()))
                return false;
            foreach (var (i, j) in unmoved.Union(from).Zip(unmoved.Union(to)))
                Pair(i, j);
        }

        return true;
    }

    private void Pair(int i, int j)
    {
        _origins[j] = stored[i];
        _unmatchedStored.Remove(i);
        _unmatchedUpdated.Remove(j);
    }

    private int CountEqualMembers(int i, int j) => stored[i].Members.Count(member => member.Value.Fingerprint == updated[j].Members.GetValueOrDefault(member.Key)?.Fingerprint);

    private bool HasSameFirstProperty(int i, int j) => stored[i].HasSameType(updated[j]) && stored[i].FirstPropertyFingerprint == updated[j].FirstPropertyFingerprint;

    private bool IsEditedInPlace(int i) => _unmatchedUpdated.Contains(i) && HasSameFirstProperty(i, i)
        && !_unmatchedStored.Any(other => other != i && HasSameFirstProperty(other, i) && CountEqualMembers(other, i) >= CountEqualMembers(i, i))
        && !_unmatchedUpdated.Any(other => other != i && HasSameFirstProperty(i, other) && CountEqualMembers(i, other) >= CountEqualMembers(i, i));

    private bool MayBeEdit(int i, int j) => stored[i].HasSameType(updated[j]) && (i == j || HasSameFirstProperty(i, j) || 2 * CountEqualMembers(i, j) >= stored[i].Members.Count);
}
