using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Thrown when a write was not applied or its outcome is unknown, when no leader confirmed a read, or when the
/// collection is read while it is suspended on this node. <see cref="Outcome"/> says whether a retry is safe, and
/// <see cref="CollectionOfflineException{TArguments}"/> has the arguments of the call.
/// </summary>
public abstract class CollectionOfflineException : MosaikException
{
    private protected CollectionOfflineException(StoreId store, GroupOfflineException cause)
        : base(
            cause.Reason == OfflineReason.ReplyLost
                ? $"The collection {store:N} applied the write, but its result is not available on this node. Read the "
                    + "value before you retry."
                : $"The collection {store:N} could not complete the write ({cause.Reason}): "
                    + $"{OfflineMessages.Describe(cause.Reason, cause.Detail)}. {OfflineMessages.Describe(cause.Outcome, cause.Reason)}",
            cause) =>
        (StoreId, Outcome, Reason) = (store, cause.Outcome, cause.Reason);

    private protected CollectionOfflineException(StoreId store, OfflineReason reason, string? missingVoters, Exception cause)
        : base($"The collection {store:N} could not confirm that its state is current ({reason}): {OfflineMessages.Describe(reason, missingVoters)}.", cause) =>
        (StoreId, Outcome, Reason) = (store, OfflineOutcome.NotSubmitted, reason);

    private protected CollectionOfflineException(StoreId store, string suspensionReason)
        : base($"The collection {store:N} cannot be read, because it is suspended on this node: {suspensionReason}.", null) =>
        (StoreId, Outcome, Reason) = (store, OfflineOutcome.NotSubmitted, OfflineReason.NoLeader);

    private protected CollectionOfflineException(StoreId store, OfflineReason reason, string blocker)
        : base($"The collection {store:N} cannot be used yet ({reason}): {blocker}.", null) =>
        (StoreId, Outcome, Reason) = (store, OfflineOutcome.NotSubmitted, reason);

    /// <summary>Gets the id of the collection, which is derived from its name.</summary>
    public StoreId StoreId { get; }

    /// <inheritdoc/>
    public override bool IsTransient => Reason != OfflineReason.ReplyLost;

    /// <inheritdoc/>
    public override bool IsSafeToRepeat => Outcome != OfflineOutcome.Unknown;

    /// <summary>
    /// Gets whether the write may still be applied, which determines whether a retry is safe. For a read, it is
    /// <see cref="OfflineOutcome.NotSubmitted"/>.
    /// </summary>
    public OfflineOutcome Outcome { get; }

    /// <summary>Gets the reason why the call failed.</summary>
    public OfflineReason Reason { get; }

    /// <summary>Whether a local read has failed only because its read scope needs a leader's confirmation.</summary>
    internal bool IsFromReadScope { get; init; }

    /// <summary>Returns the usual exception text, without the generic type argument in the type name.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => typeof(CollectionOfflineException).FullName + base.ToString()[GetType().ToString().Length..];
}
