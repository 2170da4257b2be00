using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Thrown when a collection has been closed on this node, or the node is shutting down. If an error stopped the
/// collection, the inner exception is the cause.
/// </summary>
public sealed class CollectionClosedException : NetworkClosedException
{
    internal CollectionClosedException(StoreId store, GroupTerminatedException cause)
        : base($"The collection {store:N} was closed on this node, or the node is stopping.{DescribeOutcome(cause.Outcome)}", cause) =>
        (StoreId, Outcome) = (store, cause.Outcome);

    /// <summary>Creates the exception without an inner group exception, for example for a cache.</summary>
    internal CollectionClosedException(StoreId store)
        : base($"The collection {store:N} was closed on this node, or the node is stopping.", null) => StoreId = store;

    private CollectionClosedException(StoreId store, string message, Exception? cause)
        : base(message, cause) => StoreId = store;

    /// <inheritdoc/>
    public override bool IsSafeToRepeat => Outcome is OfflineOutcome.NotSubmitted or OfflineOutcome.Lost;

    /// <summary>Gets the id of the collection, which is derived from its name.</summary>
    public StoreId StoreId { get; }

    /// <summary>Gets whether the write may have been applied, or null if the call was not a write.</summary>
    public OfflineOutcome? Outcome { get; }

    internal static CollectionClosedException FromFailure(StoreId store, Exception cause) =>
        new(store, $"The collection {store:N} cannot be read, because it has failed on this node: {(cause.InnerException ?? cause).Message}", cause);

    private static string DescribeOutcome(OfflineOutcome? outcome) => outcome switch
    {
        OfflineOutcome.NotSubmitted => " Nothing was written.",
        OfflineOutcome.Unknown => " The write was in flight: it may have been applied, or may still be. Read the value "
            + "before you retry.",
        _ => "",
    };
}
