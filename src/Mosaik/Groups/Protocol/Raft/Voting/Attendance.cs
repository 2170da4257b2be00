using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>Majority: who is there of those that a leader needs. All zero in Available.</summary>
/// <param name="Members">Of the roster in force; 0 = the log is empty, and the others are about a founding.</param>
/// <param name="Needed">For an election.</param>
/// <param name="Present">This process, and those that are bonded.</param>
/// <param name="Forgetful">Members whose peer is there with another memory.</param>
/// <param name="MayFound">Whether this process would take part in a founding.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Attendance(int Members, int Needed, int Present, int Forgetful, bool MayFound = true);
