using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>A leaf of a B+tree, whose slots hold items. In the subclass <see cref="InnerNode"/>, they hold child nodes.</summary>
/// <remarks>
/// Each slot has a rank, which is the 64-bit sort key of the slot's item or of the first item in the slot's subtree. Nodes are
/// copy-on-write: only the editor that owns a node may modify it, and other editors must copy it first. A leaf can be packed, which means
/// that its items stay serialized until they are first accessed.
/// </remarks>
internal class TreeNode(object? owner)
{
    /// <summary>The number of slots. A larger value speeds up lookups and slows down writes, which copy the nodes on their path.</summary>
    public const int Capacity = 16;

    /// <summary>The minimum number of used slots, except at the edges of the tree.</summary>
    public const int MinLength = Capacity / 2;

    /// <summary>The root of the empty tree. It has no owner, so it is never modified.</summary>
    public static readonly TreeNode Empty = new(null);

    private NodeRanks _ranks;
    private NodeSlots _slots;
    private volatile object? _owner = owner;
    private volatile bool _isPacked;

    /// <summary>
    /// The token of the editor that may modify the node. While a leaf is packed, this property holds its <see cref="IPackedItems"/>
    /// instead.
    /// </summary>
    public object? Owner => _owner;

    /// <summary>The serialized items of a leaf that has not been unpacked, or null.</summary>
    public IPackedItems? Packed => _isPacked ? (IPackedItems?)Owner : null;

    /// <summary>The number of used slots.</summary>
    public int Length { get; private set; }

    /// <summary>The number of items in this subtree.</summary>
    public virtual int Count => Length;

    /// <summary>The ranks of the slots in use.</summary>
    public ReadOnlySpan<ulong> Ranks => ((ReadOnlySpan<ulong>)_ranks)[..Length];

    /// <summary>The slots in use.</summary>
    public ReadOnlySpan<object?> Slots => ((ReadOnlySpan<object?>)Unpacked()._slots)[..Length];

    /// <summary>The item or child in a used slot.</summary>
    public object this[int at] => _slots[at] ?? Unpacked()._slots[at]!; // unpacking fills every used slot

    /// <summary>
    /// Sums the weights of the items in this subtree. A leaf's packed items are passed to <paramref name="weigh"/> as a single object, so
    /// they are not unpacked.
    /// </summary>
    public long Weigh<T>(Func<T, int> weigh)
    {
        var packed = Packed;
        long sum = packed is T items ? weigh(items) : 0;
        for (var at = 0; at < Length; at++)
        {
            if (packed is null || (packed.SlotMask & (1 << at)) == 0)
                sum += this is InnerNode inner ? inner.Child(at).Weigh(weigh) : weigh((T)this[at]);
        }

        return sum;
    }

    public virtual TreeNode CreateEmpty(object owner) => new(owner);

    /// <summary>Returns this node if <paramref name="owner"/> owns it; otherwise, a copy for that owner.</summary>
    public TreeNode MutableFor(object owner)
    {
        if (ReferenceEquals(Owner, owner))
            return this;
        var copy = CreateCopy(owner); // MemberwiseClone would call into the runtime
        copy._ranks = _ranks;
        copy._slots = Unpacked()._slots; // both versions must share the same items
        copy.Length = Length;
        return copy;
    }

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

    /// <summary>Supplies serialized items for the slots that were appended as null. Call it before the leaf is visible to readers.</summary>
    public void Pack(IPackedItems items) => (_owner, _isPacked) = (items, true);

    public void Insert(int at, ulong rank, object slot)
    {
        InsertGap(at, 1);
        Set(at, rank, slot);
        OnSet(at);
    }

    public virtual void InsertGap(int at, int length)
    {
        Span<ulong> ranks = _ranks;
        Span<object?> slots = _slots;
        ranks[at..Length].CopyTo(ranks[(at + length)..]);
        slots[at..Length].CopyTo(slots[(at + length)..]);
        Length += length;
    }

    public virtual void RemoveSlots(int at, int length)
    {
        Span<ulong> ranks = _ranks;
        Span<object?> slots = _slots;
        ranks[(at + length)..Length].CopyTo(ranks[at..]);
        slots[(at + length)..Length].CopyTo(slots[at..]);
        slots[(Length - length)..Length].Clear(); // let the GC collect removed items
        Length -= length;
    }

    /// <summary>Inserts copies of slots from another node of the same kind.</summary>
    public virtual void InsertFrom(int at, TreeNode source, int start, int length)
    {
        InsertGap(at, length);
        source.Ranks.Slice(start, length).CopyTo(((Span<ulong>)_ranks)[at..]);
        source.Slots.Slice(start, length).CopyTo(((Span<object?>)_slots)[at..]);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int CountBelow(ulong rank)
    {
        if (Length == 0)
            return 0;
        ref var ranks = ref Unsafe.As<NodeRanks, ulong>(ref _ranks);
        var (start, length) = (0, Length);
        while (length > 1)
        {
            // Branchless, because a branch on the ranks would be mispredicted half of the time.
            var half = length / 2;
            start += Unsafe.Add(ref ranks, start + half - 1) < rank ? half : 0;
            length -= half;
        }

        return start + (Unsafe.Add(ref ranks, start) < rank ? 1 : 0);
    }

    /// <summary>Creates a node of the same kind, with copies of the fields that its subclass adds.</summary>
    protected virtual TreeNode CreateCopy(object owner) => new(owner);

    protected virtual void OnSet(int at)
    {
        // A leaf keeps no counts per slot.
    }

    private TreeNode Unpacked()
    {
        if (_isPacked)
            Unpack();
        return this;
    }

    // Several readers may run this concurrently. That is safe, because they all store the same references, and _isPacked is cleared only
    // after the slots are filled.
    private void Unpack()
    {
        ((IPackedItems?)_owner)?.Unpack(_slots);
        _isPacked = false;
        _owner = null;
    }
}
