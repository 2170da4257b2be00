using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// The deterministic state machine of a priority queue. It indexes entries by key and by priority, and evicts the lowest entry when the
/// capacity is exceeded.
/// </summary>
internal sealed class QueueCore(PriorityForm priorities, ValueForm keys, ValueForm? comparedValues, ulong capacity) : CollectionCore
{
    private readonly TreeEditor<StoredItem> _byPriority = new();

    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
        /// <summary>Removes everything.</summary>
        Clear = 0,

        /// <summary>Adds or replaces an entry. Fields: priority, key and value.</summary>
        Set = 1,

        /// <summary>Adds or replaces several entries.</summary>
        SetMany = 2,

        /// <summary>Changes the priority of an existing key.</summary>
        UpdatePriority = 3,

        /// <summary>Changes the value of an existing key.</summary>
        UpdateValue = 4,

        /// <summary>Compare-and-swap. Fields: the key, the expected value, and the optional new value.</summary>
        CompareExchangeValue = 5,

        /// <summary>Removes a list of keys.</summary>
        Remove = 6,

        /// <summary>Removes the entries between a lower and an upper priority bound.</summary>
        RemoveRange = 7,

        /// <summary>Carries a <see cref="SnapshotRequest"/>.</summary>
        TakeSnapshot = 8,
    }

    /// <summary>The kind of a range bound on the wire.</summary>
    internal enum Bound : uint
    {
        Included = 0,

        Excluded = 1,

        Unbounded = 2,
    }

    /// <inheritdoc/>
    public override uint SnapshotVariant => (uint)Command.TakeSnapshot;

    /// <inheritdoc/>
    public override ValueForm Keys => keys;

    /// <inheritdoc/>
    protected override int ItemOverhead => MaxItemOverhead;

    /// <inheritdoc/>
    public override CollectionState Freeze(ulong revision) => new(revision, Items.Freeze(), _byPriority.Freeze());

    /// <inheritdoc/>
    public override void Load(Tree<StoredItem> items)
    {
        base.Load(items);
        _byPriority.Clear();
        foreach (var item in items)
            AddByPriority((QueueItem)item); // ReadItem creates only QueueItems
    }

    /// <inheritdoc/>
    public override StoredItem? ReadItem(ref CommandReader reader, out ulong rank)
    {
        var start = reader.Position;
        var priority = reader.Key(priorities.Values);
        var key = reader.Key(keys);
        var value = reader.Value();
        rank = 0;
        if (!reader.IsValid)
            return null;
        var item = CreateItem(ref reader, start, priority, key, value);
        rank = item.KeyRank;
        return item;
    }

    /// <inheritdoc/>
    public override void Restore(CollectionState state)
    {
        base.Restore(state);
        _byPriority.Reset(state.ByPriority);
    }

    /// <inheritdoc/>
    public override void Put(StoredItem key, StoredItem? item)
    {
        if (item is QueueItem entry)
            Set(entry);
        else if (Find(key.KeyBytes) is { } removed)
            Remove(removed);
    }

    /// <inheritdoc/>
    public override byte[] Exchange(StoredItem? expected, StoredItem? replacement)
    {
        if (expected is not null && (replacement is null || expected.Part(0).SequenceEqual(replacement.Part(0))))
        {
            return CommandWriter.Encode((uint)Command.CompareExchangeValue, (expected, replacement), static (ref w, a) =>
            {
                w.Part(a.expected, 1);
                w.Part(a.expected, 2);
                w.OptionalPart(a.replacement, 2);
            });
        }

        // Fall back to an unconditional write, because the compare-and-swap command can neither change a priority nor add a key.
        return CommandWriter.Encode((uint)Command.Set, replacement!, static (ref w, item) => // a null replacement was handled above
        {
            w.Part(item, 0);
            w.Part(item, 1);
            w.Part(item, 2);
        });
    }

    /// <inheritdoc/>
    protected override bool Run(uint variant, ref CommandReader command)
    {
        switch ((Command)variant)
        {
            case Command.Clear:
                Clear(ref command);
                return true;
            case Command.Set:
                Set(ref command);
                return true;
            case Command.SetMany:
                for (var left = command.Count(); left > 0 && command.IsValid; left--)
                    Set(ref command);
                return true;
            case Command.UpdatePriority:
                var moved = command.Key(keys);
                var priority = command.Key(priorities.Values);
                if (command.ShouldApply && Find(moved) is { } before)
                    Set(CreateItem(ref command, CommandReader.NotContiguous, priority, moved, before.Part(2)));
                return true;
            case Command.UpdateValue:
                var changed = command.Key(keys);
                var value = command.Value();
                if (command.ShouldApply && Find(changed) is { } old)
                    Set(CreateItem(ref command, CommandReader.NotContiguous, old.Part(0), changed, value));
                return true;
            case Command.CompareExchangeValue:
                CompareExchange(ref command);
                return true;
            case Command.Remove:
                for (var left = command.Count(); left > 0 && command.IsValid; left--)
                {
                    var key = command.Key(keys);
                    if (command.ShouldApply && Find(key) is { } removed)
                        Remove(removed);
                    else
                        command.FailCondition();
                }

                return true;
            case Command.RemoveRange:
                RemoveRange(ref command);
                return true;
            default:
                return false;
        }
    }

    private QueueItem CreateItem(
        ref readonly CommandReader command, int start, ReadOnlySpan<byte> priority, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var bytes = command.RetainBytes(start, 3, priority, key, value);
        var order = priorities.SortKeyOf(priority, out var rank);
        return new QueueItem(bytes, KeyProbe.RankOf(key), rank, order);
    }

    private QueueItem? Find(ReadOnlySpan<byte> key)
    {
        Items.TryFind(new KeyProbe(key), out _, out var item);
        return (QueueItem?)item; // a queue holds only QueueItems
    }

    private void Clear(ref CommandReader command)
    {
        if (!command.ShouldApply)
            return;
        Items.Clear();
        _byPriority.Clear();
    }

    private void Set(ref CommandReader command)
    {
        if (ReadItem(ref command, out _) is QueueItem item && command.ShouldApply)
            Set(item);
    }

    private void Set(QueueItem item)
    {
        if (Items.TryFind(new KeyProbe(item.KeyBytes), out var path, out var before))
        {
            RemoveByPriority((QueueItem)before!); // it was found
            Items.Replace(path, item.KeyRank, item);
        }
        else
        {
            Items.Insert(path, item.KeyRank, item);
        }

        AddByPriority(item);
        while ((ulong)Items.Count > capacity)
            Remove((QueueItem)_byPriority[0]); // evict the lowest priority
    }

    private void Remove(QueueItem item)
    {
        if (Items.TryFind(new KeyProbe(item.KeyBytes), out var path, out _))
            Items.Remove(path);
        RemoveByPriority(item);
    }

    private void AddByPriority(QueueItem item)
    {
        _byPriority.TryFind(new PriorityProbe(item), out var path, out _);
        _byPriority.Insert(path, item.Rank, item);
    }

    private void RemoveByPriority(QueueItem item)
    {
        if (_byPriority.TryFind(new PriorityProbe(item), out var path, out _))
            _byPriority.Remove(path);
    }

    private void CompareExchange(ref CommandReader command)
    {
        var key = command.Key(keys);
        var expected = command.Value();
        var hasReplacement = command.Option();
        var replacement = hasReplacement ? command.Value() : default;
        if (!command.ShouldApply || Find(key) is not { } item
            || !ValueComparison.Matches(item.Part(2), expected, comparedValues, command.HasCompleteMark))
        {
            command.FailCondition();
            return;
        }

        if (hasReplacement)
            Set(CreateItem(ref command, CommandReader.NotContiguous, item.Part(0), key, replacement));
        else
            Remove(item);
    }

    private void RemoveRange(ref CommandReader command)
    {
        var start = ReadBoundIndex(ref command, isEnd: false);
        var end = ReadBoundIndex(ref command, isEnd: true);
        if (!command.ShouldApply || start >= end)
            return;
        foreach (var item in _byPriority.Freeze().Range(start, end - start))
        {
            if (Items.TryFind(new KeyProbe(item.KeyBytes), out var path, out _))
                Items.Remove(path);
        }

        _byPriority.RemoveRange(start, end - start);
    }

    private int ReadBoundIndex(ref CommandReader command, bool isEnd)
    {
        var bound = command.Number();
        if (bound == (uint)Bound.Unbounded)
            return isEnd ? _byPriority.Count : 0;
        if (bound > (uint)Bound.Unbounded)
            command.Fail();
        var priority = command.Key(priorities.Values);
        if (!command.IsValid)
            return 0;
        var order = priorities.SortKeyOf(priority, out var rank);
        var isAfter = bound == (uint)(isEnd ? Bound.Included : Bound.Excluded);
        return _byPriority.PositionOf(new PriorityBound(rank, order, isAfter));
    }
}
