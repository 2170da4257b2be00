using System.IO.Hashing;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Goes through a history that ends once more, for the states that a merge compares with.</summary>
/// <param name="rules">A core of its own.</param>
/// <param name="shared">The last entry that the other history has too.</param>
/// <param name="merged">The last one whose changes it has: the same, unless another member has merged some.</param>
/// <param name="theirs">The state of the other history.</param>
internal sealed class Replay(CollectionCore rules, ulong shared, ulong merged, Tree<StoredItem> theirs)
{
    private const int BytesPerStep = 64;

    private Tree<StoredItem>? _atParting = shared == 0 ? default(Tree<StoredItem>) : null;
    private Tree<StoredItem>? _base = merged == 0 ? default(Tree<StoredItem>) : null;

    /// <summary>The state that both histories had last.</summary>
    public Tree<StoredItem> AtParting => _atParting ?? default;

    /// <summary>The last state whose changes the other history has.</summary>
    public Tree<StoredItem> Base => _base ?? default;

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
        foreach (var (state, entries) in stretches)
        {
            rules.Restore(state);
            var index = state.Revision;
            Look(index);
            foreach (var entry in entries)
            {
                if (_base is not null && _atParting is not null && rules is VecCore)
                    yield break;
                var before = _base is null ? default : rules.FreezeItems();
                rules.Apply(entry.Bytes.ToArray());
                if (_base is not null && rules is not VecCore)
                {
                    foreach (var change in rules.Differences(before, rules.FreezeItems()))
                    {
                        Note(change);
                        yield return 1;
                    }
                }

                Look(++index);
                yield return 1 + (entry.Bytes.Length / BytesPerStep);
            }
        }
    }

    private void Look(ulong index)
    {
        if (_atParting is null && index >= shared)
            _atParting = rules.FreezeItems();
        if (_base is null && index >= merged)
            (_base, IsExact) = (rules.FreezeItems(), index == merged);
    }

    private void Note(TreeChange<StoredItem> change)
    {
        var (key, was) = (change.Either, change.Before);
        if (StoredItem.AreSame(was, change.After) || StoredItem.AreSame(was, rules.Find(Base, key)))
            return;
        if (Superseded.Add(HashOf(rules, key, was)) && StoredItem.AreSame(was, rules.Find(theirs, key)))
            Outdated.Add(key);
    }
}
