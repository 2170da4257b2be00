using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Verifying;

/// <summary>The hash of a member's state at one log index.</summary>
/// <param name="Scheme">
/// Identifies how the hash was computed. Only hashes of the same scheme are comparable, so releases with other state types raise no alarm.
/// </param>
/// <param name="Value">The hash.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StateHash(ulong Scheme, ulong Value);
