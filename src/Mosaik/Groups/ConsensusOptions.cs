using Mosaik.Networking;

namespace Mosaik.Groups;

/// <summary>
/// The timing of a group. Immutable. Three values are part of the group's id; the others may differ from node to node.
/// </summary>
public sealed record ConsensusOptions
{
    private readonly TimeSpan? _electionTimeout;
    private readonly TimeSpan? _bootstrapDelay;

    /// <summary>
    /// How often a bond that is otherwise silent is pinged, and how often a leader reminds its followers; default 500
    /// ms, whole milliseconds.
    /// </summary>
    [AffectsGroupId]
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Up to how much shorter a ping interval may be; default 150 ms, whole milliseconds, 0 for none.
    /// </summary>
    [AffectsGroupId]
    public TimeSpan HeartbeatJitter { get; init; } = TimeSpan.FromMilliseconds(150);

    /// <summary>
    /// After how many silent intervals a bond is lost; default 10. With the other defaults a silent peer counts in
    /// quorums for 3.9 to 5.7 s, longer than an election takes.
    /// </summary>
    [AffectsGroupId]
    public uint MaxMissedHeartbeats { get; init; } = 10;

    /// <summary>How long a follower waits for its leader before it asks for votes; default 2 s.</summary>
    public TimeSpan ElectionTimeout
    {
        get => _electionTimeout ?? TimeSpan.FromSeconds(2);
        init => _electionTimeout = value;
    }

    /// <summary>Up to how much longer it waits, drawn anew each time; default 500 ms, 0 for none.</summary>
    public TimeSpan ElectionTimeoutJitter { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// How much later than its election timeout a node asks for votes for the first time after it joined; default 3 s.
    /// The time to be found by members that run already. Unless this or <see cref="ElectionTimeout"/> is set, a new group
    /// begins sooner where there is nobody left to wait for.
    /// </summary>
    public TimeSpan BootstrapDelay
    {
        get => _bootstrapDelay ?? TimeSpan.FromSeconds(3);
        init => _bootstrapDelay = value;
    }

    /// <summary>How long a follower waits until the leader acknowledges a forwarded command; default 2 s.</summary>
    public TimeSpan ForwardTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How long a strong query may take; default 2 s.</summary>
    public TimeSpan QueryTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Whether nobody has said how long the first candidacy is to wait.</summary>
    internal bool MayStartEarly => _electionTimeout is null && _bootstrapDelay is null;

    /// <summary>
    /// A copy for a node that should rarely lead: it waits longer before it asks for votes. Does not change the group's
    /// id.
    /// </summary>
    /// <param name="factor">By what <see cref="ElectionTimeout"/> and <see cref="BootstrapDelay"/> are multiplied; at
    /// least 1.</param>
    /// <returns>The copy.</returns>
    public ConsensusOptions Deprioritized(int factor = 3)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(factor, 1);
        return this with { ElectionTimeout = ElectionTimeout * factor, BootstrapDelay = BootstrapDelay * factor };
    }

    /// <summary>Checks every value.</summary>
    /// <exception cref="MosaikConfigurationException">A value cannot work; <c>Property</c> names it.</exception>
    public void Validate()
    {
        OptionCheck.Positive(HeartbeatInterval);
        OptionCheck.NotNegative(HeartbeatJitter);
        OptionCheck.WholeMilliseconds(HeartbeatInterval);
        OptionCheck.WholeMilliseconds(HeartbeatJitter);
        OptionCheck.Require(HeartbeatJitter < HeartbeatInterval, nameof(HeartbeatJitter), "must be shorter than HeartbeatInterval");
        OptionCheck.AtLeast(MaxMissedHeartbeats, 1);
        OptionCheck.Require(ElectionTimeout > HeartbeatInterval, nameof(ElectionTimeout), "must be longer than HeartbeatInterval");
        OptionCheck.NotNegative(ElectionTimeoutJitter);
        OptionCheck.Positive(BootstrapDelay);
        OptionCheck.Positive(ForwardTimeout);
        OptionCheck.Positive(QueryTimeout);
    }
}
