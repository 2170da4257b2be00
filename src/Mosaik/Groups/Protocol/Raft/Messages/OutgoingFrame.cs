using System.Runtime.InteropServices;
using Mosaik.Networking.Frames;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>A frame to send. The code that takes it from the effects owns its reference.</summary>
/// <remarks>It addresses a bond, not a peer, so that a delayed frame never reaches a restarted process with the same peer id.</remarks>
/// <param name="Bond">The number of the bond; for a broadcast, that of the newest bond.</param>
/// <param name="IsForAll">Whether the frame is a broadcast, which all older bonds get too.</param>
/// <param name="Frame">The frame, including its header.</param>
/// <param name="Kind">Determines whether a slow bond may skip the frame.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct OutgoingFrame(long Bond, bool IsForAll, SharedFrame Frame, FrameKind Kind)
{
    /// <summary>Whether the frame is addressed to a bond.</summary>
    public bool IsFor(long bond) => IsForAll ? bond <= Bond : bond == Bond;
}

/// <summary>The content of a frame, as far as the send queue needs to know it.</summary>
internal enum FrameKind
{
    /// <summary>A request, a response or a forwarded call. It is never skipped.</summary>
    Message,

    /// <summary>AppendEntries without entries. It is never skipped.</summary>
    Heartbeat,

    /// <summary>AppendEntries with entries. A slow bond may skip it (<see cref="FrameKinds.MayBeSkipped"/>), and the peer then catches up.</summary>
    Entries,
}

/// <summary>The rules that depend on a <see cref="FrameKind"/>.</summary>
internal static class FrameKinds
{
    /// <summary>
    /// Whether a bond with a long send queue may drop the frame. This is never allowed for a legacy peer, because a Rust member terminates its
    /// group if it finds a gap in the leader's messages during a catch-up.
    /// </summary>
    public static bool MayBeSkipped(this FrameKind kind, bool isExtended) => kind == FrameKind.Entries && isExtended;
}
