using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>A lagging member's request, with the leader's time. It is a command, so that all members take the snapshot at one index.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SnapshotRequest(PeerId Requester, DateTimeOffset RequestedAt);
