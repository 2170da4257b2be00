using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>A leaf of a B+tree, whose slots hold items. In the subclass <see cref="InnerNode"/>, they hold child nodes.</summary>
/// <remarks>
/// <para>Each slot has a rank, which is the 64-bit sort key of the slot's item or of the first item in the slot's subtree.</para>
/// <para>Versions of a tree share nodes (copy-on-write). A <see cref="TreeEditor{T}"/> builds the next version. It owns the nodes that it
/// creates and modifies them in place, but must copy any other node first.</para>
/// <para>A leaf can be packed, which means that its items stay serialized until they are first accessed.</para>
/// </remarks>
internal class TreeNode(object? owner)
{
    /// <summary>The number of slots. A larger value speeds up lookups and slows down writes, which copy the nodes on their path.</summary>
    public const int Capacity = 16;

    /// <summary>The minimum number of used slots, except at the edges of the tree.</summary>
    public const int MinLength = Capacity / 2;

    /// <summary>The root of the empty tree. It has no owner, so it is never modified.</summary>
    public static readonly TreeNode Empty = new(null);

    private NodeSlots<ulong> _ranks; // contiguous, so that a search does not have to dereference the items
    private NodeSlots<object?> _slots;
    private volatile object? _owner = owner;
    private volatile bool _isPacked;

    /// <summary>
    /// The token of the editor that may modify the node. No editor may modify a packed leaf, so such a leaf reuses this property for its
    /// <see cref="IPackedItems"/>.
    /// </summary>
    public object? Owner => _owner;

    /// <summary>The serialized items of a leaf that has not been unpacked, or null.</summary>
    public IPackedItems? PackedItems => _isPacked ? Owner as IPackedItems : null;

    public int Length { get; private set; }

    /// <summary>The number of items in this subtree.</summary>
    public virtual int Count => Length;

    public ReadOnlySpan<ulong> Ranks => ((ReadOnlySpan<ulong>)_ranks)[..Length];

    public ReadOnlySpan<object?> Slots => ((ReadOnlySpan<object?>)EnsureUnpacked()._slots)[..Length];

    /// <summary>The item or child in a used slot.</summary>
    public object this[int slotIndex] => _slots[slotIndex] ?? EnsureUnpacked()._slots[slotIndex]!; // unpacking fills every used slot

    /// <summary>
    /// Sums a weight, such as the size in bytes, over the items in this subtree. Packed items that are a <typeparamref name="T"/> themselves are
    /// passed to <paramref name="getWeight"/> as a single object, so they are not unpacked.
    /// </summary>
    public long ComputeWeight<T>(Func<T, int> getWeight)
    {
        var packedItems = PackedItems;
        long sum = packedItems is T items ? getWeight(items) : 0;
        for (var slotIndex = 0; slotIndex < Length; slotIndex++)
        {
            var isSlotPacked = packedItems is T && (packedItems.SlotMask & (1 << slotIndex)) != 0;
            if (!isSlotPacked)
                sum += this is InnerNode inner ? inner.GetChild(slotIndex).ComputeWeight(getWeight) : getWeight((T)this[slotIndex]);
        }

        return sum;
    }

    public virtual TreeNode CreateEmpty(object owner) => new(owner);

    /// <summary>Returns this node if <paramref name="owner"/> owns it; otherwise, a copy for that owner.</summary>
    public TreeNode GetOrCreateMutable(object owner)
    {
        if (ReferenceEquals(EnsureUnpacked().Owner, owner))
            return this;
        var copy = CreateCopy(owner); // MemberwiseClone would call into the runtime
        copy._ranks = _ranks;
        copy._slots = _slots; // unpacked first, because both versions must share the same items
        copy.Length = Length;
        return copy;
    }

    public void Set(int slotIndex, ulong rank, object content)
    {
        _ranks[slotIndex] = rank;
        _slots[slotIndex] = content;
    }

    /// <summary>Fills the next free slot of a leaf. The item is null if <see cref="SetPackedItems"/> will supply it.</summary>
    public void Append(ulong rank, object? item)
    {
        _ranks[Length] = rank;
        _slots[Length++] = item;
    }

    /// <summary>Supplies serialized items for the slots that were appended as null. Call it before the leaf is visible to readers.</summary>
    public void SetPackedItems(IPackedItems items) => (_owner, _isPacked) = (items, true);

    /// <summary>Copies the items of a leaf. A packed leaf stays packed, so its items may be temporary objects.</summary>
    public void CopyItemsTo(Span<object?> items)
    {
        var packedItems = PackedItems; // read first: if it is null, the slots are filled
        ((ReadOnlySpan<object?>)_slots).CopyTo(items);
        packedItems?.Unpack(items);
    }

    public void Insert(int slotIndex, ulong rank, object content)
    {
        InsertGap(slotIndex, 1);
        Set(slotIndex, rank, content);
        OnSlotFilled(slotIndex);
    }

    public virtual void InsertGap(int slotIndex, int length)
    {
        Span<ulong> ranks = _ranks;
        Span<object?> slots = _slots;
        ranks[slotIndex..Length].CopyTo(ranks[(slotIndex + length)..]);
        slots[slotIndex..Length].CopyTo(slots[(slotIndex + length)..]);
        Length += length;
    }

    public virtual void RemoveSlots(int slotIndex, int length)
    {
        Span<ulong> ranks = _ranks;
        Span<object?> slots = _slots;
        ranks[(slotIndex + length)..Length].CopyTo(ranks[slotIndex..]);
        slots[(slotIndex + length)..Length].CopyTo(slots[slotIndex..]);
        slots[(Length - length)..Length].Clear(); // let the GC collect removed items
        Length -= length;
    }

    /// <summary>Inserts copies of slots from another node of the same kind.</summary>
    public virtual void InsertFrom(int slotIndex, TreeNode source, int start, int length)
    {
        InsertGap(slotIndex, length);
        source.Ranks.Slice(start, length).CopyTo(((Span<ulong>)_ranks)[slotIndex..]);
        source.Slots.Slice(start, length).CopyTo(((Span<object?>)_slots)[slotIndex..]);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int CountRanksBelow(ulong rank)
    {
        if (Length == 0)
            return 0;
        ref var ranks = ref Unsafe.As<NodeSlots<ulong>, ulong>(ref _ranks);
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

    protected virtual void OnSlotFilled(int slotIndex)
    {
        // A leaf keeps no counts per slot.
    }

    private TreeNode EnsureUnpacked()
    {
        if (_isPacked)
            Unpack();
        return this;
    }

    // Several readers may run this concurrently. That is safe, because they all leave the same references, and _isPacked is cleared only
    // after the slots are filled.
    private void Unpack()
    {
        if (_owner is not IPackedItems items)
            return;
        items.Unpack(_slots);
        _isPacked = false;
        _owner = items.Owner;
    }
}

/// <summary>One value for each slot of a tree node. The values are stored inline, so that copying a node takes one allocation.</summary>
[InlineArray(TreeNode.Capacity)]
internal struct NodeSlots<T>
{
    private T _first;
}

/// <summary>
/// The items of one B+tree leaf, packed together in serialized form. Item objects are created only when the leaf is first read or copied.
/// </summary>
internal interface IPackedItems
{
    /// <summary>A bit mask of the leaf's slots that hold packed items.</summary>
    int SlotMask { get; }

    /// <summary>The <see cref="TreeNode.Owner"/> of the unpacked leaf. An editor that has not frozen its tree since the load then need not copy the leaf.</summary>
    object? Owner => null;

    /// <summary>Stores the item objects in their slots. Concurrent calls for one leaf must leave each slot with one instance forever.</summary>
    void Unpack(Span<object?> slots);
}
