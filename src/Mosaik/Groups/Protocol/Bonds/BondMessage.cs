using Mosaik.Networking.Frames;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// The message tags and the constant frames that are sent on a bond, the connection between two members
/// (docs/protocol/groups.md#messages-of-a-bond).
/// </summary>
internal static class BondMessage
{
    public const byte Ping = 0;
    public const byte Pong = 1;
    public const byte Departure = 2; // the sender is leaving the group
    public const byte PeerEntryUpdate = 3; // carries the sender's new discovery record
    public const byte BondFormed = 4; // introduces a third member, to which the sender has connected
    public const byte Raft = 5;

    /// <summary>The maximum size of a message in bytes.</summary>
    public const int MaxPayload = 64 * 1024 * 1024;

    /// <summary>Acknowledges that parts of a large message are arriving. Peers that do not support it see an ordinary Pong.</summary>
    public static ReadOnlySpan<byte> ProgressAck => [Pong, 1];

    /// <summary>
    /// The heartbeat that all groups on a connection share. It is an unsolicited Pong that also confirms receipt of the peer's messages.
    /// </summary>
    public static ReadOnlySpan<byte> SharedHeartbeat => [Pong, 2];

    /// <summary>The variant of <see cref="SharedHeartbeat"/> that a node sends if it has not received the peer's last heartbeat.</summary>
    public static ReadOnlySpan<byte> SharedHeartbeatWithoutAck => [Pong, 3];

    /// <summary>Asks for a <see cref="LagResponse"/>, which queues behind the receiver's earlier messages. ClockProbe uses 4 and 5.</summary>
    public static ReadOnlySpan<byte> LagProbe => [Pong, 6];

    public static ReadOnlySpan<byte> LagResponse => [Pong, 7];

    // These frames are reference-counted. Their initial reference is never released, so they are never returned to the pool.
    public static SharedFrame PingFrame { get; } = CreateFrame(Ping, default);

    public static SharedFrame PongFrame { get; } = CreateFrame(Pong, default);

    public static SharedFrame ProgressAckFrame { get; } = CreateFrame(Pong, ProgressAck[1..].ToArray());

    public static SharedFrame SharedHeartbeatFrame { get; } = CreateFrame(Pong, SharedHeartbeat[1..].ToArray());

    public static SharedFrame SharedHeartbeatWithoutAckFrame { get; } = CreateFrame(Pong, SharedHeartbeatWithoutAck[1..].ToArray());

    public static SharedFrame LagProbeFrame { get; } = CreateFrame(Pong, LagProbe[1..].ToArray());

    public static SharedFrame LagResponseFrame { get; } = CreateFrame(Pong, LagResponse[1..].ToArray());

    public static SharedFrame DepartureFrame { get; } = CreateFrame(Departure, default);

    public static SharedFrame CreateFrame(byte tag, ReadOnlyMemory<byte> payload)
    {
        var frame = SharedFrame.Rent(1 + payload.Length);
        frame.FreeSpan[0] = tag;
        payload.Span.CopyTo(frame.FreeSpan[1..]);
        frame.Seal(1 + payload.Length);
        return frame;
    }
}
