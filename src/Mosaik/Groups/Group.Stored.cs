using Mosaik.Groups.Driver.Reporting;

namespace Mosaik.Groups;

/// <content>Durability and the availability of voters.</content>
public partial class Group<TCommand, TQuery, TResult>
{
    /// <summary>
    /// Gets whether, as far as this node knows, all <see cref="Voters"/> persist entries before acknowledging them. If
    /// so, no acknowledged write is lost even when all voters stop. This is always false with
    /// <see cref="Safety.Available"/>.
    /// </summary>
    public bool IsDurable => Status.Core.IsDurable;

    /// <summary>
    /// Gets a human-readable explanation of why the group has no quorum or is suspended, such as "1 of 3 voters are
    /// reachable, 2 are needed". It is null if enough voters are reachable. With <see cref="Safety.Available"/> it is
    /// null unless the group is suspended.
    /// </summary>
    public string? MissingVoters => MissingVotersText.Of(Status.Core);

    /// <summary>
    /// Gets whether this node has come online and finished joining. With <see cref="Safety.Majority(int)"/>, joining is finished when the
    /// node has taken over the voter position of the process that it replaces, or is not needed as a voter. The value then stays true
    /// regardless of other members, which makes it suitable for a readiness check. A rolling restart that stops the next node before this
    /// value is true can lose the quorum.
    /// </summary>
    public bool HasSettled => Status.HasSettled;
}
