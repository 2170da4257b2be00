using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>Committed entries that a rollback has discarded, and that are neither merged nor executed again.</summary>
/// <param name="Last">The last of the entries.</param>
/// <param name="Count">Their number.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct LostEntries(LogCursor Last, ulong Count);
