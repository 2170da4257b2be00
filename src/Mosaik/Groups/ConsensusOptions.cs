using Mosaik.Networking;

namespace Mosaik.Groups;

/// <summary>
/// The Raft timing options of a group. The three heartbeat options are part of the group id and must be equal on all
/// members; the others may differ between nodes.
/// </summary>
public sealed record ConsensusOptions
{
    private readonly TimeSpan? _electionTimeout;
    private readonly TimeSpan? _bootstrapDelay;

    /// <summary>
    /// The interval at which the leader sends heartbeats and idle connections between members are pinged. The default
    /// is 500 ms. The value must be a multiple of 1 ms.
    /// </summary>
    [AffectsGroupId]
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The maximum random amount by which a ping interval is shortened. The default is 150 ms, and zero disables
    /// jitter. The value must be a multiple of 1 ms.
    /// </summary>
    [AffectsGroupId]
    public TimeSpan HeartbeatJitter { get; init; } = TimeSpan.FromMilliseconds(150);

    /// <summary>
    /// The number of heartbeat intervals without a message after which a member is considered disconnected. The default
    /// is 10. With the other defaults, an unresponsive member still counts toward quorums for 3.9 to 5.7 s, which is
    /// longer than an election takes.
    /// </summary>
    [AffectsGroupId]
    public uint MaxMissedHeartbeats { get; init; } = 10;

    /// <summary>
    /// How long a follower waits without hearing from the leader before it starts an election. The default is
    /// <see cref="GroupsOptions.ElectionTimeout"/> if that option is set.
    /// If neither option is set, the timeout is two heartbeat intervals, clamped to between 1 and 2 s. This default is 2 s instead if some
    /// members lack Raft pre-vote, as Rust nodes do.
    /// </summary>
    public TimeSpan ElectionTimeout
    {
        get => _electionTimeout ?? InheritedElectionTimeout ?? TimeSpan.FromSeconds(Math.Clamp(2 * HeartbeatInterval.TotalSeconds, 1, 2));
        init => _electionTimeout = value;
    }

    /// <summary>
    /// The maximum random time added to each election timeout. The default is 500 ms, and zero disables jitter. When the election timeout
    /// has its default of 1 s, the jitter is limited to a quarter of this value.
    /// </summary>
    public TimeSpan ElectionTimeoutJitter { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The time added to a node's first election timeout after it joins, so that existing members can discover it. The
    /// default is 3 s. Unless you set this option or <see cref="ElectionTimeout"/>, a new group bootstraps sooner when
    /// there are no other nodes to wait for.
    /// </summary>
    public TimeSpan BootstrapDelay
    {
        get => _bootstrapDelay ?? TimeSpan.FromSeconds(3);
        init => _bootstrapDelay = value;
    }

    /// <summary>
    /// How long a follower waits for the leader to acknowledge a forwarded command. The default is 2 s.
    /// </summary>
    public TimeSpan ForwardTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The timeout of a strong query (leader read). The default is 2 s.</summary>
    public TimeSpan QueryTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The election timeout inherited from the node's or the collection's options. Unlike an explicit <see cref="ElectionTimeout"/>, an
    /// inherited value does not prevent a new group from bootstrapping early.
    /// </summary>
    internal TimeSpan? InheritedElectionTimeout { get; init; }

    /// <summary>The election timeout for groups that cannot use pre-vote to prevent unnecessary elections.</summary>
    internal TimeSpan FallbackElectionTimeout => _electionTimeout ?? InheritedElectionTimeout ?? TimeSpan.FromSeconds(2);

    /// <summary>
    /// Whether the first election may start early, because neither the election timeout nor the bootstrap delay is configured.
    /// </summary>
    internal bool AllowsEarlyElection => _electionTimeout is null && _bootstrapDelay is null;

    /// <summary>
    /// Returns a copy for a node that should rarely be the leader: the node waits longer before it starts an election.
    /// This does not change the group id.
    /// </summary>
    /// <param name="factor">
    /// The multiplier for <see cref="ElectionTimeout"/> (2 s unless it is set) and <see cref="BootstrapDelay"/>. It must be at least 1.
    /// </param>
    /// <returns>The modified copy.</returns>
    public ConsensusOptions Deprioritized(int factor = 3)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(factor, 1);
        return this with { ElectionTimeout = FallbackElectionTimeout * factor, BootstrapDelay = BootstrapDelay * factor };
    }

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequirePositive(HeartbeatInterval);
        OptionCheck.RequireNotNegative(HeartbeatJitter);
        OptionCheck.RequireWholeMilliseconds(HeartbeatInterval);
        OptionCheck.RequireWholeMilliseconds(HeartbeatJitter);
        OptionCheck.Require(HeartbeatJitter < HeartbeatInterval, nameof(HeartbeatJitter), "must be shorter than HeartbeatInterval");
        OptionCheck.RequireAtLeast(MaxMissedHeartbeats, 1);
        OptionCheck.Require(ElectionTimeout > HeartbeatInterval, nameof(ElectionTimeout), "must be longer than HeartbeatInterval");
        OptionCheck.RequireNotNegative(ElectionTimeoutJitter);
        OptionCheck.RequirePositive(BootstrapDelay);
        OptionCheck.RequirePositive(ForwardTimeout);
        OptionCheck.RequirePositive(QueryTimeout);
    }

    /// <summary>
    /// Validates an election timeout from a node's or a collection's options. It must exceed the default heartbeat interval, and must not
    /// exceed the default time after which an unreachable voter is replaced.
    /// </summary>
    internal static void ValidateInheritedElectionTimeout(TimeSpan? electionTimeout) => OptionCheck.Require(
        electionTimeout is null or { TotalSeconds: > 0.5 and <= 30 }, nameof(ElectionTimeout),
        FormattableString.Invariant($"must be longer than 500 ms and at most 30 s, but is {electionTimeout?.TotalSeconds} s"));
}
