using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>A leaf of a B+tree, whose slots hold items. In the subclass <see cref="InnerNode"/>, they hold child nodes.</summary>
/// <remarks>
/// A slot has a rank: that of the item, or of the first item below. Only the editor whose token is the node's owner may
/// change it; everybody else copies it first.
/// </remarks>
internal class TreeNode(object? owner)
{
    /// <summary>Slots of a node: more of them make a look faster, and a change, which copies the nodes on its way, slower.</summary>
    public const int Capacity = 16;

    /// <summary>Slots in use of every node that has neighbors on both sides.</summary>
    public const int Least = Capacity / 2;

    /// <summary>A tree without items. It has no owner, hence is never changed.</summary>
    public static readonly TreeNode Empty = new(null);

    private NodeRanks _ranks;
    private NodeSlots _slots;
    private volatile object? _owner = owner;
    private volatile bool _isPacked;

    /// <summary>
    /// The token of the editor that may change the node, or the <see cref="IPackedItems"/> of a leaf that has not been unpacked.
    /// </summary>
    public object? Owner => _owner;

    /// <summary>The serialized items of a leaf that has not been unpacked, or null.</summary>
    public IPackedItems? Packed => _isPacked ? (IPackedItems?)Owner : null;

    /// <summary>Slots in use.</summary>
    public int Length { get; private set; }

    /// <summary>Items here and below.</summary>
    public virtual int Count => Length;

    /// <summary>The ranks of the slots in use.</summary>
    public ReadOnlySpan<ulong> Ranks => ((ReadOnlySpan<ulong>)_ranks)[..Length];

    /// <summary>The slots in use.</summary>
    public ReadOnlySpan<object?> Slots => ((ReadOnlySpan<object?>)Unpacked()._slots)[..Length];

    /// <summary>What is in a slot in use.</summary>
    public object this[int at] => _slots[at] ?? Unpacked()._slots[at]!; // every slot in use is filled then

    /// <summary>An empty node of the same kind.</summary>
    public virtual TreeNode CreateEmpty(object owner) => new(owner);

    /// <summary>This node if the owner may change it, else a copy.</summary>
    public TreeNode For(object owner)
    {
        if (ReferenceEquals(Owner, owner))
            return this;
        var copy = CreateCopy(owner); // MemberwiseClone would call into the runtime
        copy._ranks = _ranks;
        copy._slots = Unpacked()._slots; // both versions must share the same items
        copy.Length = Length;
        return copy;
    }

    /// <summary>Fills a slot.</summary>
    public void Set(int at, ulong rank, object slot)
    {
        _ranks[at] = rank;
        _slots[at] = slot;
    }

    /// <summary>Fills the next free slot of a leaf. The item is null if <see cref="Pack"/> will supply it.</summary>
    public void Append(ulong rank, object? item)
    {
        _ranks[Length] = rank;
        _slots[Length++] = item;
    }

    /// <summary>Supplies the items of the empty slots, before the leaf is published.</summary>
    public void Pack(IPackedItems items) => (_owner, _isPacked) = (items, true);

    /// <summary>Opens one slot and fills it.</summary>
    public void Insert(int at, ulong rank, object slot)
    {
        Open(at, 1);
        Set(at, rank, slot);
        OnSet(at);
    }

    /// <summary>Makes room for slots.</summary>
    public virtual void Open(int at, int length)
    {
        Span<ulong> ranks = _ranks;
        Span<object?> slots = _slots;
        ranks[at..Length].CopyTo(ranks[(at + length)..]);
        slots[at..Length].CopyTo(slots[(at + length)..]);
        Length += length;
    }

    /// <summary>Removes slots.</summary>
    public virtual void Close(int at, int length)
    {
        Span<ulong> ranks = _ranks;
        Span<object?> slots = _slots;
        ranks[(at + length)..Length].CopyTo(ranks[at..]);
        slots[(at + length)..Length].CopyTo(slots[at..]);
        slots[(Length - length)..Length].Clear(); // what is gone is not kept alive
        Length -= length;
    }

    /// <summary>Inserts slots of a node of the same kind, which stays as it is.</summary>
    public virtual void InsertFrom(int at, TreeNode source, int start, int length)
    {
        Open(at, length);
        source.Ranks.Slice(start, length).CopyTo(((Span<ulong>)_ranks)[at..]);
        source.Slots.Slice(start, length).CopyTo(((Span<object?>)_slots)[at..]);
    }

    /// <summary>How many ranks are smaller than the given one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int CountBelow(ulong rank)
    {
        if (Length == 0)
            return 0;
        ref var ranks = ref Unsafe.As<NodeRanks, ulong>(ref _ranks);
        var (start, length) = (0, Length);
        while (length > 1)
        {
            // Without a branch that depends on the ranks: it would be mispredicted every other time.
            var half = length / 2;
            start += Unsafe.Add(ref ranks, start + half - 1) < rank ? half : 0;
            length -= half;
        }

        return start + (Unsafe.Add(ref ranks, start) < rank ? 1 : 0);
    }

    /// <summary>Creates a node of the same kind, with copies of the fields that its subclass adds.</summary>
    protected virtual TreeNode CreateCopy(object owner) => new(owner);

    /// <summary>A slot was filled.</summary>
    protected virtual void OnSet(int at)
    {
        // A leaf has no more to know about it.
    }

    private TreeNode Unpacked()
    {
        if (_isPacked)
            Unpack();
        return this;
    }

    // Readers on several threads may run this at once. They write the same references, and the flag is cleared after the slots are filled.
    private void Unpack()
    {
        ((IPackedItems?)_owner)?.Unpack(_slots);
        _isPacked = false;
        _owner = null;
    }
}
