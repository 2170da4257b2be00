using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>Majority: the settings of a member by which a leader chooses voters. The member announces them in its handshake.</summary>
/// <param name="DesiredVoters">Its configured voter count; null from an earlier version, which wants the count of the bootstrap.</param>
/// <param name="Zone">Its failure domain; null = unknown.</param>
/// <param name="Name">The name of its node, for reports about missing voters; null = unknown.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct MemberProfile(int? DesiredVoters, string? Zone, string? Name = null)
{
    /// <summary>The highest feature level that the member supports, and the one that is active on it; null from an earlier version.</summary>
    public (int Max, int Active)? Levels { get; init; }

    public int MaxLevel => Levels?.Max ?? 1;

    public int ActiveLevel => Levels?.Active ?? 1;
}
