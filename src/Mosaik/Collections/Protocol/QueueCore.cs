using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// The deterministic state machine of a priority queue. It indexes entries by key (<c>Items</c>) and by priority, and evicts the lowest
/// entry when the capacity is exceeded. Each entry is stored as an item with three serialized parts: priority, key and value.
/// </summary>
/// <remarks>
/// Each index is a tree that is sorted by a 64-bit number, the rank, which decides most comparisons. A probe is the value to search a tree
/// for. Priorities need a canonical encoding just as keys do, so <c>ReadKey</c> reads both.
/// </remarks>
internal sealed class QueueCore(PriorityOrdering ordering, CanonicalCodec keyCodec, CanonicalCodec? valueNormalizer, ulong capacity) : CollectionCore
{
    private const int PriorityPart = 0, KeyPart = 1, ValuePart = 2, PartCount = 3;

    private readonly TreeEditor<StoredItem> _priorityIndex = new();

    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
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

    internal enum BoundKind : uint
    {
        Included = 0,

        Excluded = 1,

        Unbounded = 2,
    }

    public override CanonicalCodec? ValueNormalizer { get; set; } = valueNormalizer;

    public override uint SnapshotCommandTag => (uint)Command.TakeSnapshot;

    public override CanonicalCodec KeyCodec => keyCodec;

    protected override int ItemOverhead => MaxItemOverhead;

    public override CollectionState Freeze(ulong revision) => new(revision, Items.Freeze(), _priorityIndex.Freeze());

    public override void Load(Tree<StoredItem> items)
    {
        base.Load(items);
        _priorityIndex.Clear();
        foreach (var item in items)
            AddToPriorityIndex((QueueItem)item); // ReadItem creates only QueueItems
    }

    public override StoredItem? ReadItem(ref CommandReader reader, out ulong rank)
    {
        var start = reader.Position;
        var priority = reader.ReadKey(ordering.Codec, mustDecode: true);
        var key = reader.ReadKey(keyCodec);
        var value = reader.ReadValue();
        rank = 0;
        if (!reader.IsValid)
            return null;
        var item = CreateItem(ref reader, start, priority, key, value);
        rank = item.KeyRank;
        return item;
    }

    public override void Restore(CollectionState state)
    {
        base.Restore(state);
        _priorityIndex.Reset(state.ByPriority);
    }

    /// <summary>Stores an item directly, without a command. If the item is null, removes the entry with the key of <paramref name="key"/>.</summary>
    public override void Put(StoredItem key, StoredItem? item)
    {
        if (item is QueueItem entry)
            Set(entry);
        else if (Find(key.KeyBytes) is { } itemToRemove)
            Remove(itemToRemove);
    }

    /// <summary>Encodes a command that turns one version of an entry into another. Null stands for an absent entry.</summary>
    public override byte[] EncodeReplacement(StoredItem? expected, StoredItem? replacement)
    {
        if (expected is not null && (replacement is null || expected.GetPart(PriorityPart).SequenceEqual(replacement.GetPart(PriorityPart))))
        {
            return CommandWriter.Encode((uint)Command.CompareExchangeValue, (expected, replacement), static (ref w, args) =>
            {
                w.WritePart(args.expected, KeyPart);
                w.WritePart(args.expected, ValuePart);
                w.WriteOptionalPart(args.replacement, ValuePart);
            });
        }

        // Fall back to an unconditional write, because the compare-and-swap command can neither change a priority nor add a key.
        return CommandWriter.Encode((uint)Command.Set, replacement!, static (ref w, item) => // a null replacement was handled above
        {
            w.WritePart(item, PriorityPart);
            w.WritePart(item, KeyPart);
            w.WritePart(item, ValuePart);
        });
    }

    // ShouldApply is false if the command is malformed or is only being validated.
    protected override void Execute(uint tag, ref CommandReader command)
    {
        switch ((Command)tag)
        {
            case Command.Clear:
                Clear(ref command);
                break;
            case Command.Set:
                Set(ref command);
                break;
            case Command.SetMany:
                for (var remainingCount = command.ReadCount(); remainingCount > 0 && command.IsValid; remainingCount--)
                    Set(ref command);
                break;
            case Command.UpdatePriority:
                var keyToReprioritize = command.ReadKey(keyCodec);
                var priority = command.ReadKey(ordering.Codec, mustDecode: true);
                if (command.ShouldApply && Find(keyToReprioritize) is { } existingItem)
                    Set(CreateItem(ref command, CommandReader.NotContiguous, priority, keyToReprioritize, existingItem.GetPart(ValuePart)));
                break;
            case Command.UpdateValue:
                var keyToUpdate = command.ReadKey(keyCodec);
                var value = command.ReadValue();
                if (command.ShouldApply && Find(keyToUpdate) is { } oldItem)
                    Set(CreateItem(ref command, CommandReader.NotContiguous, oldItem.GetPart(PriorityPart), keyToUpdate, value));
                break;
            case Command.CompareExchangeValue:
                CompareExchange(ref command);
                break;
            case Command.Remove:
                for (var remainingCount = command.ReadCount(); remainingCount > 0 && command.IsValid; remainingCount--)
                {
                    var key = command.ReadKey(keyCodec);
                    if (command.ShouldApply && Find(key) is { } itemToRemove)
                        Remove(itemToRemove);
                    else
                        command.FailCondition(); // reports the missing key; the other keys are still removed
                }

                break;
            case Command.RemoveRange:
                RemoveRange(ref command);
                break;
        }
    }

    // start is the offset of the three parts in the command, or NotContiguous if they must be assembled.
    private QueueItem CreateItem(
        ref readonly CommandReader command, int start, ReadOnlySpan<byte> priority, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var bytes = command.RetainBytes(start, PartCount, priority, key, value);
        var tieBreaker = ordering.ComputeSortKey(priority, out var rank); // orders different priorities that have the same rank
        return new QueueItem(bytes, KeyProbe.ComputeRank(key), rank, tieBreaker);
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
        _priorityIndex.Clear();
    }

    private void Set(ref CommandReader command)
    {
        if (ReadItem(ref command, out _) is QueueItem item && command.ShouldApply)
            Set(item);
    }

    private void Set(QueueItem item)
    {
        if (Items.Upsert(new KeyProbe(item.KeyBytes), item) is { } replacedItem)
            RemoveFromPriorityIndex((QueueItem)replacedItem);
        AddToPriorityIndex(item);
        while ((ulong)Items.Count > capacity)
            Remove((QueueItem)_priorityIndex[0]); // evict the lowest priority
    }

    private void Remove(QueueItem item)
    {
        if (Items.TryFind(new KeyProbe(item.KeyBytes), out var path, out _))
            Items.Remove(path);
        RemoveFromPriorityIndex(item);
    }

    private void AddToPriorityIndex(QueueItem item)
    {
        _priorityIndex.TryFind(new PriorityProbe(item), out var path, out _);
        _priorityIndex.Insert(path, item.Rank, item);
    }

    private void RemoveFromPriorityIndex(QueueItem item)
    {
        if (_priorityIndex.TryFind(new PriorityProbe(item), out var path, out _))
            _priorityIndex.Remove(path);
    }

    private void CompareExchange(ref CommandReader command)
    {
        var key = command.ReadKey(keyCodec);
        var expected = command.ReadValue();
        var hasReplacement = command.ReadOptionTag();
        var replacement = hasReplacement ? command.ReadValue() : default;

        // Part 2 is the value. A sender with an older value type may have dropped trailing fields from the expected value. A marker byte at
        // the end of the command tells the comparison that no fields were dropped.
        if (!command.ShouldApply || Find(key) is not { } item
            || !ValueComparison.Matches(item.GetPart(2), expected, ValueNormalizer, command.IsAtCompleteValueMarker))
        {
            command.FailCondition();
            return;
        }

        if (hasReplacement)
            Set(CreateItem(ref command, CommandReader.NotContiguous, item.GetPart(PriorityPart), key, replacement));
        else
            Remove(item);
    }

    private void RemoveRange(ref CommandReader command)
    {
        var start = ReadBoundIndex(ref command, isEnd: false);
        var end = ReadBoundIndex(ref command, isEnd: true);
        if (!command.ShouldApply || start >= end)
            return;
        foreach (var item in _priorityIndex.Freeze().GetRange(start, end - start))
        {
            if (Items.TryFind(new KeyProbe(item.KeyBytes), out var path, out _))
                Items.Remove(path);
        }

        _priorityIndex.RemoveRange(start, end - start);
    }

    /// <summary>Reads a priority bound, and returns its position in the priority index. The position of the end is exclusive.</summary>
    private int ReadBoundIndex(ref CommandReader command, bool isEnd)
    {
        var boundKind = command.ReadVarint();
        if (boundKind == (uint)BoundKind.Unbounded)
            return isEnd ? _priorityIndex.Count : 0;
        if (boundKind > (uint)BoundKind.Unbounded)
            command.MarkMalformed();
        var priority = command.ReadKey(ordering.Codec, mustDecode: true);
        if (!command.IsValid)
            return 0;
        var tieBreaker = ordering.ComputeSortKey(priority, out var rank);
        var isAfterEqualPriorities = boundKind == (uint)(isEnd ? BoundKind.Included : BoundKind.Excluded);
        return _priorityIndex.FindPosition(new PriorityBoundaryProbe(rank, tieBreaker, isAfterEqualPriorities));
    }
}
