using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Decides for each key whether the own value is to be written over that of the other history.</summary>
/// <remarks>By their versions, where one has come from the other; else by the three states.</remarks>
/// <param name="rules">The rules of the kind.</param>
/// <param name="replay">The states and versions of the past.</param>
/// <param name="scope">What the merge is about.</param>
/// <param name="report">Is told what is merged, and what is contested.</param>
internal sealed class Comparison(CollectionCore rules, Replay replay, MergeScope scope, MergeReport report)
{
    private readonly HashSet<ulong> _decided = [];

    private enum Order
    {
        /// <summary>Neither has come from the other, or nobody can tell.</summary>
        None,

        /// <summary>The other history has had the own value, and may have gone on.</summary>
        Earlier,

        /// <summary>This one has had theirs, and has gone on.</summary>
        Later,
    }

    /// <summary>What is to be written: before is what the other history has.</summary>
    public List<TreeChange<StoredItem>> Writes { get; } = [];

    /// <summary>Keys with versions that the other history lacks, though there is nothing to write.</summary>
    public List<ulong> Unwritten { get; } = [];

    /// <summary>Does it; yields how much work each step was.</summary>
    public IEnumerable<int> Run(Tree<StoredItem> mine, Tree<StoredItem> theirs)
    {
        foreach (var change in rules.Changes(replay.Base, mine))
        {
            var (key, now) = (change.Either, rules.Find(theirs, change.Either));
            var isFree = OrderOf(key) switch
            {
                Order.None => StoredItem.AreSame(now, change.Before) || (now is null && change.After is not null) || IsOlderOwn(key, now),
                var order => order == Order.Later,
            };
            if (!isFree || !TryWrite(key, now, change.After))
                Tell(key, change.After, now);
            yield return 1;
        }

        // Changed and changed back here, and another member has brought the first change.
        foreach (var (name, key) in replay.Outdated)
        {
            var (own, now, order) = (rules.Find(mine, key), rules.Find(theirs, key), OrderOf(key));
            var mayBeBrought = (scope.IsClaimed || scope.IsCrossed) && !replay.Chosen.Contains(name);
            if (StoredItem.AreSame(own, rules.Find(replay.Base, key))
                && (order == Order.Later || (order == Order.None && mayBeBrought && IsOlderOwn(key, now))))
                _ = TryWrite(key, now, own);
            yield return 1;
        }

        // What another member has merged is not written again, whatever has become of it since. It is told all the same.
        foreach (var change in rules.Changes(replay.AtParting, replay.Base))
        {
            var (key, own) = (change.Either, change.After);
            if (StoredItem.AreSame(own, rules.Find(mine, key)) && !_decided.Contains(KeyVersions.NameOf(rules, key)))
                Tell(key, own, rules.Find(theirs, key));
            yield return 1;
        }

        foreach (var name in scope.HasNames ? replay.Own.Names : [])
        {
            if (!_decided.Contains(name) && !IsKnown(name))
                Unwritten.Add(name);
            yield return 1;
        }
    }

    private Order OrderOf(StoredItem key)
    {
        var name = KeyVersions.NameOf(rules, key);
        if (!scope.HasNames || replay.Own[name].Length == 0)
            return Order.None;
        var hasSeenTheirs = replay.Theirs is { } theirs && replay.Own.HasSeen(name, theirs[name]);
        return IsKnown(name) == hasSeenTheirs ? Order.None : hasSeenTheirs ? Order.Later : Order.Earlier;
    }

    private bool IsKnown(ulong name) => replay.Theirs?.HasSeen(name, replay.Own[name]) ?? Array.TrueForAll(replay.Own[name], scope.Known.Has);

    // Brought by a member that left earlier, or a write that was under way at the split and is in both histories.
    private bool IsOlderOwn(StoredItem key, StoredItem? now) => replay.Superseded.Contains(Replay.HashOf(rules, key, now));

    private bool TryWrite(StoredItem key, StoredItem? now, StoredItem? own)
    {
        if (StoredItem.AreSame(now, own) || !rules.CanReplace(now))
            return false;
        _decided.Add(KeyVersions.NameOf(rules, key));
        if (!replay.Earlier.Have(now, own))
            Writes.Add(new TreeChange<StoredItem>(now, own));
        report.Merged++;
        return true;
    }

    private void Tell(StoredItem key, StoredItem? own, StoredItem? now)
    {
        // The versions of a contested key are not announced: so these were merged, and a later write has taken their place.
        var name = KeyVersions.NameOf(rules, key);
        if (StoredItem.AreSame(own, now)
            || (replay.Theirs?[name] is { } theirs && replay.Own[name] is { Length: > 0 } writes && writes[^1].IsIn(theirs)))
        {
            report.Merged++;
            return;
        }

        // A member that knows an earlier base may write the own value after all. That is no outdated one, even if the key has had it before.
        replay.Superseded.Remove(Replay.HashOf(rules, key, own));
        _decided.Add(name);
        report.Contested.Add(new TreeChange<StoredItem>(own, now));
    }
}
