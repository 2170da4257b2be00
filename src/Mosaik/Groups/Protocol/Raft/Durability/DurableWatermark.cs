using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>A term and an index that a member has persisted. Neither value ever decreases on that member's disk.</summary>
/// <param name="Member">The member.</param>
/// <param name="Term">A term that the member has reached.</param>
/// <param name="Index">An index that is both committed and durable on the member.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct DurableWatermark(GroupMember Member, Term Term, LogIndex Index);
