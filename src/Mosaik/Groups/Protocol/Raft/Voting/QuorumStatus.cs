using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>Majority: who is there of those that a leader needs. All zero in Available.</summary>
/// <param name="Members">Of the roster in force; 0 = no founding is known to be committed, and the others are about one.</param>
/// <param name="Needed">For an election.</param>
/// <param name="Present">This process, and those that are bonded.</param>
/// <param name="Forgetful">Members whose peer is there with another memory.</param>
/// <param name="MayFound">Whether this process would take part in a founding.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct QuorumStatus(int Members, int Needed, int Present, int Forgetful, bool MayFound = true)
{
    /// <summary>Whether the founders count, not a roster.</summary>
    public bool IsFounding => Members == 0 && Needed > 0;

    /// <summary>Whether too few voters are present to elect a leader or to commit.</summary>
    public bool LacksQuorum => Present < Needed;
}
