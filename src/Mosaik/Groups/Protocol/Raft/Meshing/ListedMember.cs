using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Meshing;

/// <summary>A member with which the leader has a bond (connection).</summary>
/// <param name="Peer">The member's node.</param>
/// <param name="CanVote">Whether the member is a voter or a standby, and not a learner.</param>
/// <param name="Release">The hash of the member's types and of its highest feature level.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ListedMember(PeerId Peer, bool CanVote, ulong Release);
