using System.Runtime.InteropServices;
using Mosaik.Networking.Frames;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>
/// A frame that the Raft core asks its driver to send. The frame is reference-counted, and the driver takes over the reference.
/// </summary>
/// <remarks>
/// The destination is a bond (one specific connection) instead of a peer id, so that a delayed frame never reaches a restarted peer.
/// Bonds are numbered in ascending order, so a broadcast can exclude the bonds that were opened after it.
/// </remarks>
/// <param name="BondNumber">The destination bond's number. For a broadcast, the highest bond number at the time of sending.</param>
/// <param name="IsBroadcast">Whether the frame is broadcast to all bonds whose number is at most <paramref name="BondNumber"/>.</param>
/// <param name="Frame">The frame, including its header.</param>
/// <param name="Kind">Determines whether a congested bond may drop the frame.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct OutgoingFrame(long BondNumber, bool IsBroadcast, SharedFrame Frame, FrameKind Kind)
{
    public bool IsAddressedTo(long bondNumber) => IsBroadcast ? bondNumber <= BondNumber : bondNumber == BondNumber;
}

internal enum FrameKind
{
    /// <summary>A request, a response or a forwarded call. It is never dropped.</summary>
    Message,

    /// <summary>AppendEntries without entries. It is never dropped.</summary>
    Heartbeat,

    /// <summary>
    /// AppendEntries with entries. A congested bond may drop it (<see cref="FrameKinds.MayBeDropped"/>), and the peer then catches up.
    /// </summary>
    Entries,

    /// <summary>An acknowledgement that repeats a recent one, while the leader awaits no response. The driver does not send it.</summary>
    RedundantResponse,
}

internal static class FrameKinds
{
    /// <summary>
    /// Whether a bond with a long send queue may drop the frame. The peer must support this library's protocol extensions. A peer that runs
    /// the Rust implementation terminates its group if it finds a gap in the leader's messages during a catch-up.
    /// </summary>
    public static bool MayBeDropped(this FrameKind kind, bool supportsExtensions) => kind == FrameKind.Entries && supportsExtensions;
}
