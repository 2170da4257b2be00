using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>What a member has had on its disk. Neither number ever goes back there.</summary>
/// <param name="Member">Who.</param>
/// <param name="Term">A term in which it was.</param>
/// <param name="Index">An entry that is committed.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct DurableWatermark(GroupMember Member, Term Term, LogIndex Index);
