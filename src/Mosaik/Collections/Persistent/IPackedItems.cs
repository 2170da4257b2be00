namespace Mosaik.Collections.Persistent;

/// <summary>
/// The items of one B+tree leaf, packed together in serialized form. Item objects are created only when the leaf is first read or copied.
/// </summary>
internal interface IPackedItems
{
    /// <summary>A bit mask of the leaf's slots that hold packed items.</summary>
    int SlotMask { get; }

    /// <summary>Stores the item objects in their slots. This method is thread-safe, and every call stores the same instances.</summary>
    void Unpack(Span<object?> slots);
}
