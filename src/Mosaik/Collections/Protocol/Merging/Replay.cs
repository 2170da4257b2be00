using System.IO.Hashing;
using Mosaik.Collections.Persistent;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Goes through a history that ends once more, for the states that a merge compares with.</summary>
/// <param name="newRules">Makes a core of the kind.</param>
/// <param name="shared">The last entry that the other history has too.</param>
/// <param name="merged">The last one whose changes it has: the same, unless another member has merged some.</param>
/// <param name="theirs">The state of the other history.</param>
/// <param name="known">The entries whose changes it has.</param>
internal sealed class Replay(Func<CollectionCore> newRules, ulong shared, ulong merged, Tree<StoredItem> theirs, VersionVector known)
{
    private const int BytesPerStep = 64;

    private readonly CollectionCore _rules = newRules();
    private Tree<StoredItem>? _atParting = shared == 0 ? default(Tree<StoredItem>) : null;
    private CollectionCore? _base = merged == 0 ? newRules() : null;

    // Whose turn it is to merge into this history, and whether the other one has what that member brings.
    private (PeerId Member, bool IsKnown)? _turn;

    /// <summary>The state that both histories had last.</summary>
    public Tree<StoredItem> AtParting => _atParting ?? default;

    /// <summary>The last state whose changes the other history has, with what was merged into both since.</summary>
    public Tree<StoredItem> Base => _base?.FreezeItems() ?? default;

    /// <summary>False: these are later states, because the right ones are not kept. Then less is merged, and nothing wrongly.</summary>
    public bool IsExact { get; private set; } = true;

    /// <summary>
    /// What keys have had for a time since the base, by <see cref="HashOf"/>. A member that left this history earlier brings such values.
    /// </summary>
    public HashSet<UInt128> Superseded { get; } = [];

    /// <summary>Items with keys for which the other history has such a value.</summary>
    public List<StoredItem> Outdated { get; } = [];

    /// <summary>Names what a key has: an item, or nothing.</summary>
    public static UInt128 HashOf(CollectionCore rules, StoredItem key, StoredItem? item) =>
        item is null ? XxHash128.HashToUInt128(rules.IsKeyed ? key.KeyBytes : default, seed: 1) : XxHash128.HashToUInt128(item.Bytes);

    /// <summary>Does it; yields how much work each step was.</summary>
    public IEnumerable<int> Run(List<Stretch> stretches)
    {
        var (hasKeys, index) = (_rules is not VecCore, 0UL);
        foreach (var (state, entries) in stretches)
        {
            _rules.Restore(state);
            (_turn, index) = (index == state.Revision ? _turn : null, state.Revision);
            Look(index);
            foreach (var entry in entries)
            {
                if (_base is not null && _atParting is not null && !hasKeys)
                    yield break;
                var (command, before) = (entry.Bytes.ToArray(), _base is null ? default : _rules.FreezeItems());
                if (_rules.Apply(command) is { } request)
                {
                    Note(MergeMarker.Of(request, command));
                }
                else if (_base is { } common && hasKeys)
                {
                    var isKnown = _turn is { IsKnown: true } && MergeMarker.IsSigned(_rules, command);
                    foreach (var change in _rules.Differences(before, _rules.FreezeItems()))
                    {
                        if (isKnown)
                            common.Put(change.Either, change.After);
                        else
                            Note(change, common.Find(change.Either));
                        yield return 1;
                    }
                }

                Look(++index);
                yield return 1 + (command.Length / BytesPerStep);
            }
        }
    }

    private void Look(ulong index)
    {
        if (_atParting is null && index >= shared)
            _atParting = _rules.FreezeItems();
        if (_base is not null || index < merged)
            return;
        (_base, IsExact) = (newRules(), index == merged);
        _base.Restore(_rules.Freeze(index));
    }

    private void Note(MergeMarker? marker)
    {
        if (marker is { Kind: MergeMarkerKind.Done })
            _turn = _turn?.Member == marker.Member ? null : _turn;
        else if (marker is not null && (_turn is null || marker.Kind == MergeMarkerKind.Takeover))
            _turn = (marker.Member, known.Covers(marker.Entries));
    }

    private void Note(TreeChange<StoredItem> change, StoredItem? old)
    {
        var (key, was) = (change.Either, change.Before);
        if (StoredItem.AreSame(was, change.After) || StoredItem.AreSame(was, old))
            return;
        if (Superseded.Add(HashOf(_rules, key, was)) && StoredItem.AreSame(was, _rules.Find(theirs, key)))
            Outdated.Add(key);
    }
}
