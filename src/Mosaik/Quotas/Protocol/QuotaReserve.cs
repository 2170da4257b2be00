namespace Mosaik.Quotas.Protocol;

/// <summary>How far a write may exceed the quotas, in ascending order. A handler frees the space of its job only after its own writes.</summary>
internal enum QuotaReserve
{
    None,
    Quarter,

    /// <summary>The full reserve if this node has no other write to the group in flight, and otherwise a quarter of it.</summary>
    FullIfAlone,

    Full,

    /// <summary>Any amount if this node has no other write to the group in flight, and otherwise a quarter of the reserve.</summary>
    UnlimitedIfAlone,
}
