using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>The settings that a member announces in its handshake in Majority mode. The leader uses them to choose voters.</summary>
/// <param name="DesiredVoters">The member's configured voter count, or null in Available mode.</param>
/// <param name="Zone">The member's failure domain, or null if it is unknown.</param>
/// <param name="Name">The node name to show in reports of missing voters, or null if it is unknown.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct MemberProfile(int? DesiredVoters, string? Zone, string? Name = null)
{
    /// <summary>
    /// The member's highest supported feature level and its currently active level. A feature level is a version of the state machine's
    /// commands. Null in Available mode.
    /// </summary>
    public (int Max, int Active)? Levels { get; init; }

    /// <summary>The machine on which the member runs, or null if it is unknown.</summary>
    public string? Host { get; init; }

    /// <summary>
    /// A hash of the member's types and of its highest feature level. Null for a member that always keeps the full mesh.
    /// </summary>
    public ulong? Release { get; init; }

    public int MaxLevel => Levels?.Max ?? 1;

    public int ActiveLevel => Levels?.Active ?? 1;
}
