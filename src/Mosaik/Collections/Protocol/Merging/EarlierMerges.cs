using System.IO.Hashing;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// What other members have merged into the history that goes on, known by their commands. It stands in for versions where a Rust member has led
/// a term: a state alone does not tell a change that was never merged from one that a user has changed back since.
/// </summary>
/// <param name="rules">The rules of the kind.</param>
internal sealed class EarlierMerges(CollectionCore rules)
{
    // The last place in the past at which a command brings a key a value, or nothing; from 1.
    private readonly Dictionary<UInt128, int> _places = [];
    private readonly XxHash128 _hash = new();

    /// <summary>Goes through the entries behind the parting; yields how much work each step was.</summary>
    public IEnumerable<int> Read(Past past)
    {
        var place = 0;
        foreach (var entry in past.Entries)
        {
            place++;
            if (MergeMarker.IsSigned(rules, entry.Bytes.Span))
                _places[OutcomeOf(entry.Bytes.Span[..^1])] = place;
            yield return 1 + (entry.Bytes.Length / Replay.BytesPerStep);
        }
    }

    /// <summary>Whether a merge has brought a value, over whichever one, and no later merge what the key has now.</summary>
    public bool Have(StoredItem? now, StoredItem? own) => _places.Count > 0 && PlaceOf(own, now) > PlaceOf(now, own);

    // A queue has two commands that bring an item: one where the priority stays, and one where it does not.
    private int PlaceOf(StoredItem? item, StoredItem? other) =>
        item is null ? PlaceOf(rules.Exchange(other, null)) : Math.Max(PlaceOf(rules.Exchange(null, item)), PlaceOf(rules.Exchange(item, item)));

    private int PlaceOf(byte[] exchange) => _places.GetValueOrDefault(OutcomeOf(exchange));

    private UInt128 OutcomeOf(ReadOnlySpan<byte> exchange)
    {
        var expected = rules.FindExpected(exchange);
        _hash.Reset();
        _hash.Append(exchange[..expected.Start]);
        _hash.Append(exchange[expected.End..]);
        return _hash.GetCurrentHashAsUInt128();
    }
}
