using Mosaik.Groups.Driver.Calls;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>No leader answered a strong query in time, or this node has not been online in the group.</summary>
/// <typeparam name="TQuery">The query.</typeparam>
public sealed class GroupQueryOfflineException<TQuery> : MosaikException
{
    internal GroupQueryOfflineException(GroupId group, TQuery query, OfflineReason reason, string? missingVoters)
        : base($"The group {group:N} did not answer the query ({reason}): {OfflineText.Of(reason, missingVoters)}.")
    {
        Query = query;
        Reason = reason;
    }

    /// <inheritdoc/>
    public override bool IsTransient => true;

    /// <summary>The query.</summary>
    public TQuery Query { get; }

    /// <summary>Why.</summary>
    public OfflineReason Reason { get; }
}
