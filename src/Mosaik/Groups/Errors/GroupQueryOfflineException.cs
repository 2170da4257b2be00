using Mosaik.Groups.Driver.Calls;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Thrown when no leader answers a strong query in time, or when this node has not been online in the group yet.
/// </summary>
/// <typeparam name="TQuery">The type of the query.</typeparam>
public sealed class GroupQueryOfflineException<TQuery> : MosaikException
{
    internal GroupQueryOfflineException(GroupId group, TQuery query, OfflineReason reason, string? detail)
        : base($"The group {group:N} did not answer the query ({reason}): {OfflineMessages.Describe(reason, detail)}.")
    {
        Query = query;
        Reason = reason;
    }

    internal GroupQueryOfflineException(GroupId group, TQuery query, string partUnknownToLeader)
        : base($"The group {group:N} did not answer the query ({OfflineReason.UpgradePending}): the leader's release does not know "
            + $"{partUnknownToLeader}, and this node lacks the current state to answer it instead. Retry when this node has caught up, or "
            + "finish the rollout.")
    {
        Query = query;
        Reason = OfflineReason.UpgradePending;
    }

    /// <inheritdoc/>
    public override bool IsTransient => true;

    /// <summary>Gets the query that failed.</summary>
    public TQuery Query { get; }

    /// <summary>Gets the reason why the query failed.</summary>
    public OfflineReason Reason { get; }
}
