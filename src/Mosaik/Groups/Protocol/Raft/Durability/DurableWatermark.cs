using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>The durable term and commit index that a member has reported. Peers persist it to detect a restore from a stale copy.</summary>
/// <param name="Member">The member.</param>
/// <param name="Term">A term that the member has reached.</param>
/// <param name="Index">An index that is both committed and durable on the member.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct DurableWatermark(GroupMember Member, Term Term, LogIndex Index);
