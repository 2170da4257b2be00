using System.IO.Hashing;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// What other members have merged into the history that goes on, known by their commands. It stands in for versions where a Rust member has led
/// a term: a state alone does not tell a change that was never merged from one that a user has changed back since.
/// </summary>
/// <param name="rules">The rules of the kind.</param>
internal sealed class EarlierMerges(CollectionCore rules)
{
    // The last place of each command in the past, from 1.
    private readonly Dictionary<UInt128, int> _places = [];

    /// <summary>Goes through the entries behind the parting; yields how much work each step was.</summary>
    public IEnumerable<int> Read(Past past)
    {
        var place = 0;
        foreach (var entry in past.Entries)
        {
            place++;
            if (MergeMarker.IsSigned(rules, entry.Bytes.Span))
                _places[XxHash128.HashToUInt128(entry.Bytes.Span)] = place;
            yield return 1 + (entry.Bytes.Length / Replay.BytesPerStep);
        }
    }

    /// <summary>Whether a merge has made this change, and no merge has undone it.</summary>
    public bool Have(StoredItem? before, StoredItem? after) => _places.Count > 0 && PlaceOf(before, after) > PlaceOf(after, before);

    private int PlaceOf(StoredItem? before, StoredItem? after) =>
        _places.GetValueOrDefault(XxHash128.HashToUInt128(MergeMarker.Sign(rules.Exchange(before, after))));
}
