using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>The deterministic state machine of a replicated list. A command with an out-of-range index has no effect.</summary>
/// <remarks>
/// <c>Items</c> is a tree that holds the elements in list order. Each item has one <i>part</i> (serialized field), the element. Beside each
/// item, the tree stores a number, the <i>rank</i>. Here the rank is the element's hash, which speeds up searches by value.
/// </remarks>
internal sealed class VecCore : CollectionCore
{
    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
        Clear = 0,

        Swap = 1,

        /// <summary>Inserts an element at an index, which may equal the length.</summary>
        Insert = 2,

        PushBack = 3,

        PushFront = 4,

        PopBack = 5,

        PopFront = 6,

        RemoveAt = 7,

        Truncate = 8,

        PushBackMany = 9,

        TakeSnapshot = 10, // handled by the base class
    }

    public override uint SnapshotCommandTag => (uint)Command.TakeSnapshot;

    public override int PackedPartCount => 1;

    protected override int ItemOverhead => 72;

    public override bool IsMergeable(ReadOnlySpan<byte> command) => command is [(byte)Command.PushBack or (byte)Command.PushBackMany, ..];

    /// <summary>
    /// Returns at most <paramref name="maxCount"/> commands that turn one list into another: one Truncate to their common prefix, and then a
    /// PushBack for each remaining element.
    /// </summary>
    public override IEnumerable<byte[]> EncodeDifference(Tree<StoredItem> source, Tree<StoredItem> target, int maxCount)
    {
        var keepCount = TreeDifference.FindFirstDifference(source, target, StoredItem.AreEqual) ?? target.Count;
        yield return CommandWriter.Encode((uint)Command.Truncate, keepCount, static (ref w, count) => w.WriteVarint(count));
        foreach (var element in target.GetRange(keepCount, Math.Min(target.Count - keepCount, maxCount - 1)))
            yield return CommandWriter.Encode((uint)Command.PushBack, element, static (ref w, item) => w.WritePart(item, 0));
    }

    /// <summary>Parses a command, and applies it unless it is malformed or only being validated.</summary>
    protected override void Execute(uint tag, ref CommandReader command)
    {
        switch ((Command)tag)
        {
            case Command.Clear:
                if (command.ShouldApply)
                    Items.Clear();
                break;
            case Command.Swap:
                var (firstIndex, secondIndex) = (command.ReadVarint(), command.ReadVarint());
                if (command.ShouldApply && firstIndex != secondIndex && IsInRange(firstIndex) && IsInRange(secondIndex))
                    Swap((int)firstIndex, (int)secondIndex);
                break;
            case Command.Insert:
                Insert(command.ReadVarint(), ref command);
                break;
            case Command.PushBack:
                Insert((ulong)Items.Count, ref command);
                break;
            case Command.PushFront:
                Insert(0, ref command);
                break;
            case Command.PopBack:
                RemoveAt((ulong)Items.Count - 1, ref command); // wraps to an out-of-range index if the list is empty
                break;
            case Command.PopFront:
                RemoveAt(0, ref command);
                break;
            case Command.RemoveAt:
                RemoveAt(command.ReadVarint(), ref command);
                break;
            case Command.Truncate:
                var keepCount = command.ReadVarint();
                if (command.ShouldApply && IsInRange(keepCount))
                    Items.RemoveRange((int)keepCount, Items.Count - (int)keepCount);
                break;
            case Command.PushBackMany:
                for (var remainingCount = command.ReadCount(); remainingCount > 0 && command.IsValid; remainingCount--)
                    Insert((ulong)Items.Count, ref command);
                break;
        }
    }

    private bool IsInRange(ulong index) => index < (ulong)Items.Count;

    private void Insert(ulong index, ref CommandReader command)
    {
        var item = ReadItem(ref command, out var rank);
        if (item is not null && command.ShouldApply && index <= (ulong)Items.Count)
            Items.Insert((int)index, rank, item);
    }

    private void RemoveAt(ulong index, ref CommandReader command)
    {
        if (command.ShouldApply && IsInRange(index))
            Items.Remove(Items.GetPath((int)index));
    }

    private void Swap(int firstIndex, int secondIndex)
    {
        var (first, second) = (Items[firstIndex], Items[secondIndex]);
        Items.Replace(Items.GetPath(firstIndex), KeyProbe.ComputeRank(second.GetPart(0)), second);
        Items.Replace(Items.GetPath(secondIndex), KeyProbe.ComputeRank(first.GetPart(0)), first);
    }
}
