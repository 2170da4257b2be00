using System.IO.Hashing;
using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Goes through the histories once more from where they part, for the states and the versions that a merge compares.</summary>
/// <param name="rules">A core of its own.</param>
/// <param name="shared">The last entry that the other history has too.</param>
/// <param name="merged">The last one whose changes it has: the same, unless another member has merged some.</param>
/// <param name="theirs">The state of the other history.</param>
/// <param name="own">Takes the versions of the keys that the history which ends has changed.</param>
internal sealed class Replay(CollectionCore rules, ulong shared, ulong merged, Tree<StoredItem> theirs, KeyVersions own)
{
    /// <summary>How much of a command counts as one step of work.</summary>
    public const int BytesPerStep = 64;

    private CollectionState? _atParting = shared == 0 ? CollectionState.Empty : null;
    private CollectionState? _base = merged == 0 ? CollectionState.Empty : null;

    /// <summary>The state that both histories had last.</summary>
    public Tree<StoredItem> AtParting => _atParting?.Items ?? default;

    /// <summary>The last state whose changes the other history has.</summary>
    public Tree<StoredItem> Base => _base?.Items ?? default;

    /// <summary>False: the base is a later state, because the right one is not kept. Then less is merged, and nothing wrongly.</summary>
    public bool IsExact => _base?.Revision == merged;

    /// <summary>The versions in the history that ends, as far as its entries are kept.</summary>
    public KeyVersions Own => own;

    /// <summary>Those of the same keys in the other one; null = its entries are not known, or nothing was merged into either.</summary>
    public KeyVersions? Theirs { get; private set; }

    /// <summary>
    /// What keys have had for a time since the base, by <see cref="HashOf"/>. A member that left this history earlier brings such values.
    /// </summary>
    public HashSet<UInt128> Superseded { get; } = [];

    /// <summary>Keys that may have been changed back here, and for which the other history may have an earlier value.</summary>
    public Dictionary<ulong, StoredItem> Outdated { get; } = [];

    /// <summary>Those of them that a user of the other history has changed last, which no merge has brought then.</summary>
    public HashSet<ulong> Chosen { get; } = [];

    /// <summary>What others have merged already; empty where versions tell that.</summary>
    public EarlierMerges Earlier { get; } = new(rules);

    /// <summary>Names what a key has: an item, or nothing.</summary>
    public static UInt128 HashOf(CollectionCore rules, StoredItem key, StoredItem? item) =>
        item is null ? XxHash128.HashToUInt128(rules.IsKeyed ? key.KeyBytes : default, seed: 1) : XxHash128.HashToUInt128(item.Bytes);

    /// <summary>Adds to <see cref="Superseded"/> what keys have had in a history that has ended earlier. Yields like <see cref="Run"/>.</summary>
    public IEnumerable<int> Inherit(IEnumerable<UInt128> values)
    {
        foreach (var value in values)
        {
            Superseded.Add(value);
            yield return 1;
        }
    }

    /// <summary>Goes through the history that ends; yields how much work each step was.</summary>
    public IEnumerable<int> Run(List<Stretch> stretches, UniqueId? founding)
    {
        var index = 0UL;
        foreach (var (state, entries) in stretches)
        {
            if (index != state.Revision)
                own.Clear();
            rules.Restore(state);
            Look(index = state.Revision);
            foreach (var entry in entries)
            {
                if (_base is not null && _atParting is not null && rules is VecCore)
                    yield break;
                var name = new EntryName(Ancestry.NameOf(entry.Term, founding) ?? 0, ++index);
                var (changes, marker, isOfMerge) = Apply(entry, isCompared: index > shared && rules is not VecCore);
                if (marker is { Kind: MergeMarkerKind.Versions })
                    own.OnAnnounced(marker.Versions);
                foreach (var change in changes)
                {
                    var key = KeyVersions.NameOf(rules, change.Either);
                    own.OnChanged(key, change.Either, name, isOfMerge);
                    if (isOfMerge)
                        own.OnMergedAgain(key);
                    if (_base is not null)
                        Note(change);
                    yield return 1;
                }

                Look(index);
                yield return 1 + (entry.Bytes.Length / BytesPerStep);
            }
        }
    }

    /// <summary>Goes through the other history, after the own one.</summary>
    /// <param name="past">Its entries behind the parting.</param>
    /// <param name="lineage">Its founding.</param>
    /// <param name="known">The entries whose changes it has.</param>
    public IEnumerable<int> Follow(Past past, UniqueId? lineage, VersionVector known)
    {
        if (_atParting?.Revision != past.Parting || rules is VecCore)
            yield break;
        var (versions, index) = (Theirs = new KeyVersions(known), past.Parting);
        rules.Restore(_atParting);
        foreach (var entry in past.Entries)
        {
            var name = new EntryName(Ancestry.NameOf(entry.Term, lineage) ?? 0, ++index);
            var (changes, marker, isOfMerge) = Apply(entry, isCompared: true);
            if (marker is { Kind: MergeMarkerKind.Versions })
                versions.OnAnnounced(marker.Versions.Where(v => own[v.Name].Length > 0));
            foreach (var change in changes)
            {
                if (KeyVersions.NameOf(rules, change.Either) is var key && own[key].Length > 0)
                {
                    versions.OnChanged(key, Outdated[key] = change.Either, name, isOfMerge);
                    _ = isOfMerge ? Chosen.Remove(key) : Chosen.Add(key);
                }

                yield return 1;
            }

            yield return 1 + (entry.Bytes.Length / BytesPerStep);
        }
    }

    private (IEnumerable<TreeChange<StoredItem>> Changes, MergeMarker? Marker, bool IsOfMerge) Apply(LogEntry entry, bool isCompared)
    {
        var (command, before) = (entry.Bytes.ToArray(), isCompared ? rules.FreezeItems() : default);
        var request = rules.Apply(command);
        if (!isCompared)
            return ([], null, false);
        return request is null
            ? (rules.Changes(before, rules.FreezeItems()), null, MergeMarker.IsSigned(rules, command))
            : ([], MergeMarker.Of(request.Value, command), false);
    }

    private void Look(ulong index)
    {
        if (index >= shared)
            _atParting ??= rules.Freeze(index);
        if (index >= merged)
            _base ??= rules.Freeze(index);
    }

    private void Note(TreeChange<StoredItem> change)
    {
        var (key, was) = (change.Either, change.Before);
        if (!StoredItem.AreSame(was, rules.Find(Base, key)) && Superseded.Add(HashOf(rules, key, was))
            && StoredItem.AreSame(was, rules.Find(theirs, key)))
            Outdated[KeyVersions.NameOf(rules, key)] = key;
    }
}
