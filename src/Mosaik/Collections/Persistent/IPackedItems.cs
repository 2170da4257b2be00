namespace Mosaik.Collections.Persistent;

/// <summary>The items of one leaf in serialized form. They become objects when the leaf is first read or copied.</summary>
internal interface IPackedItems
{
    /// <summary>Creates the items in the empty slots. Other threads read the slots meanwhile, so each is written once.</summary>
    void Unpack(Span<object?> slots);
}
