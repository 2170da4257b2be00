using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// A write was not carried out as far as this node knows, no leader confirmed a current read, or the collection was read while it is
/// suspended on this node. <see cref="CollectionOfflineException{TArguments}"/> carries the arguments of a write.
/// </summary>
public abstract class CollectionOfflineException : MosaikException
{
    private protected CollectionOfflineException(StoreId store, GroupOfflineException cause)
        : base(
            cause.Reason == OfflineReason.ReplyLost
                ? $"The collection {store:N} has taken the write, but what it found there is not known here. Read before you repeat it."
                : $"The collection {store:N} did not take the write ({cause.Reason}): "
                    + $"{OfflineText.Of(cause.Reason, cause.MissingVoters)}. {OfflineText.Of(cause.Outcome, cause.Reason)}",
            cause) =>
        (StoreId, Outcome, Reason) = (store, cause.Outcome, cause.Reason);

    private protected CollectionOfflineException(StoreId store, OfflineReason reason, string? missingVoters, Exception cause)
        : base($"The collection {store:N} could not confirm that its state is current ({reason}): {OfflineText.Of(reason, missingVoters)}.", cause) =>
        (StoreId, Outcome, Reason) = (store, OfflineOutcome.NotSubmitted, reason);

    private protected CollectionOfflineException(StoreId store, string suspension)
        : base($"The collection {store:N} cannot be read, because it is suspended on this node: {suspension}.", null) =>
        (StoreId, Outcome, Reason) = (store, OfflineOutcome.NotSubmitted, OfflineReason.NoLeader);

    /// <summary>The collection's name.</summary>
    public StoreId StoreId { get; }

    /// <inheritdoc/>
    public override bool IsTransient => true;

    /// <inheritdoc/>
    public override bool IsSafeToRepeat => Outcome != OfflineOutcome.Unknown;

    /// <summary>What became of the write; <see cref="OfflineOutcome.NotSubmitted"/> for a read.</summary>
    public OfflineOutcome Outcome { get; }

    /// <summary>Why.</summary>
    public OfflineReason Reason { get; }

    /// <summary>As of any exception, without the type of the arguments.</summary>
    /// <returns>The text.</returns>
    public override string ToString() => typeof(CollectionOfflineException).FullName + base.ToString()[GetType().ToString().Length..];
}
