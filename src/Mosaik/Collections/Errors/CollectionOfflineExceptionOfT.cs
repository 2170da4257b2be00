using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Thrown when a write was not applied or its outcome is unknown. Contains the arguments of the call.
/// </summary>
/// <typeparam name="TArguments">
/// The type of the call's arguments: a single argument, a tuple, a list, or <see cref="Unit"/> if there are none.
/// </typeparam>
public sealed class CollectionOfflineException<TArguments> : CollectionOfflineException
{
    internal CollectionOfflineException(StoreId store, TArguments arguments, GroupOfflineException cause)
        : base(store, cause) => Arguments = arguments;

    internal CollectionOfflineException(StoreId store, TArguments arguments, OfflineReason reason, string? missingVoters, Exception cause)
        : base(store, reason, missingVoters, cause) => Arguments = arguments;

    // For a read of a collection that is suspended on this node.
    internal CollectionOfflineException(StoreId store, TArguments arguments, string suspensionReason)
        : base(store, suspensionReason) => Arguments = arguments;

    // For a collection that cannot be used yet. blocker explains why.
    internal CollectionOfflineException(StoreId store, TArguments arguments, OfflineReason reason, string blocker)
        : base(store, reason, blocker) => Arguments = arguments;

    /// <summary>Gets the arguments of the failed call, for a retry.</summary>
    public TArguments Arguments { get; }
}
