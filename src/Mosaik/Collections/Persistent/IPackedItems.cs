namespace Mosaik.Collections.Persistent;

/// <summary>The items of one leaf in serialized form. They become objects when the leaf is first read or copied.</summary>
internal interface IPackedItems
{
    /// <summary>One bit for each slot of the leaf whose item is packed.</summary>
    int SlotMask { get; }

    /// <summary>Writes the items to their slots. Every call writes the same objects, on whichever thread it runs.</summary>
    void Unpack(Span<object?> slots);
}
