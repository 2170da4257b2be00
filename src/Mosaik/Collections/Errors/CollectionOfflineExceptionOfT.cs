using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>A write was not carried out, as far as this node knows.</summary>
/// <typeparam name="TArguments">
/// What the method was given: its argument, a tuple of them, or a list; <see cref="Unit"/> for none.
/// </typeparam>
public sealed class CollectionOfflineException<TArguments> : CollectionOfflineException
{
    internal CollectionOfflineException(StoreId store, TArguments arguments, GroupOfflineException cause)
        : base(store, cause) => Arguments = arguments;

    internal CollectionOfflineException(StoreId store, TArguments arguments, OfflineReason reason, string? missingVoters, Exception cause)
        : base(store, reason, missingVoters, cause) => Arguments = arguments;

    internal CollectionOfflineException(StoreId store, TArguments arguments, string suspension)
        : base(store, suspension) => Arguments = arguments;

    /// <summary>What the method was given, to call it again.</summary>
    public TArguments Arguments { get; }
}
