namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>What the leader knows about a voter or a standby when it decides the <see cref="Placement"/>.</summary>
internal sealed record PlacementMember(GroupMember Id, bool IsVoter)
{
    public bool HasDisk { get; init; }

    /// <summary>The member's zone. All members without a zone count as one zone.</summary>
    public string? Zone { get; init; }

    /// <summary>The member's host. All members of a zone that have no host count as one host.</summary>
    public string? Host { get; init; }

    public string? Name { get; init; }

    /// <summary>Whether the member has been connected for a while, is staying, responds, has caught up and answers latency probes.</summary>
    public bool IsStable { get; init; }

    /// <inheritdoc cref="LatencyReport.Reluctance"/>
    public int Reluctance { get; init; }

    /// <inheritdoc cref="LatencyReport.HasSteppedDown"/>
    public bool HasSteppedDown { get; init; }

    /// <summary>How long the leader waits for this member's acknowledgement: the round trip plus the member's flush.</summary>
    public TimeSpan AckLatency { get; init; }

    /// <inheritdoc cref="LatencyReport.WriteLatency"/>
    public TimeSpan WriteLatency { get; init; }

    /// <summary>Whether the member's disk has no room for writes, while a quorum of other voters has. Set only for the leader.</summary>
    public bool IsDiskFull { get; init; }
}
