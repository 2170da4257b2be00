using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// A lagging member's request for a snapshot, timestamped by the leader. The request is appended to the log as a command, so that all
/// members take the snapshot at the same log index.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SnapshotRequest(PeerId Requester, DateTimeOffset RequestedAt);
