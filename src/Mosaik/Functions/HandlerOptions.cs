using Mosaik.Groups;
using Mosaik.Networking;

namespace Mosaik.Functions;

/// <summary>The options of one node's handler of a function.</summary>
public sealed record HandlerOptions
{
    /// <summary>
    /// The maximum number of calls that the handler runs concurrently. Further calls use another handler, or wait at their callers. The
    /// default is 1024.
    /// </summary>
    public int MaxConcurrentCalls { get; init; } = 1024;

    /// <summary>
    /// How long a stopping handler waits for its running calls. The remaining calls are then canceled, and their outcome is unknown. The
    /// default is 30 seconds.
    /// </summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Whether callers receive the type and message of an unexpected exception. The default is false, because messages may contain secrets.
    /// </summary>
    public bool IncludeExceptionDetails { get; init; }

    /// <summary>Returns a token that is canceled unless this node leads the group. Null if the handler needs no leadership.</summary>
    internal Func<CancellationToken>? GetLeadershipToken { get; init; }

    /// <summary>
    /// Returns options for a handler that accepts calls only while this node is the leader of a group. Losing the leadership cancels
    /// <see cref="CallContext.CancellationToken"/>.
    /// </summary>
    /// <typeparam name="TCommand">The type of the group's commands.</typeparam>
    /// <typeparam name="TQuery">The type of the group's queries.</typeparam>
    /// <typeparam name="TResult">The type of the group's query results.</typeparam>
    /// <param name="group">The group.</param>
    public HandlerOptions OnLeaderOf<TCommand, TQuery, TResult>(Group<TCommand, TQuery, TResult> group)
    {
        ArgumentNullException.ThrowIfNull(group);
        return this with { GetLeadershipToken = () => group.LeadershipToken };
    }

    internal void Validate()
    {
        OptionCheck.RequireAtLeast(MaxConcurrentCalls, 1);
        OptionCheck.RequirePositiveUpToDays(1, DrainTimeout);
    }
}
