namespace Mosaik.Quic.Wire;

/// <summary>QUIC extensions that define their own frames. Each is enabled when both sides send its transport parameter.</summary>
[Flags]
internal enum FrameExtensions : byte
{
    /// <summary>Only the frames of RFC 9000 and RFC 9221.</summary>
    None = 0,

    /// <summary>Several paths in one connection (draft-ietf-quic-multipath).</summary>
    Multipath = 1,

    /// <summary>The exchange of candidate addresses for hole punching, as defined by the Rust library iroh.</summary>
    NatTraversal = 2,

    /// <summary>The peer reports our observed address (draft-ietf-quic-address-discovery).</summary>
    ObservedAddress = 4,
}

/// <summary>The wire types of extension frames, which are allowed only in 1-RTT packets (docs/protocol/paths.md#frames).</summary>
/// <remarks>
/// Some frames have a second variant whose wire type is one higher: PATH_ACK with ECN counts, and the address frames with an IPv6 address.
/// </remarks>
internal static class ExtensionFrames
{
    public const ulong PathAck = 0x3e;
    public const ulong PathAbandon = 0x3e75;
    public const ulong PathBackup = 0x3e76;
    public const ulong PathAvailable = 0x3e77;
    public const ulong PathNewConnectionId = 0x3e78;
    public const ulong PathRetireConnectionId = 0x3e79;
    public const ulong MaxPathId = 0x3e7a;
    public const ulong PathsBlocked = 0x3e7b;
    public const ulong PathConnectionIdsBlocked = 0x3e7c;
    public const ulong AddAddress = 0x3d7f90;
    public const ulong ReachOut = 0x3d7f92;
    public const ulong RemoveAddress = 0x3d7f94;
    public const ulong ObservedAddress = 0x9f81a6;

    /// <summary>
    /// Maps a wire type to its frame type and extension. The extension is <see cref="FrameExtensions.None"/> for an unknown type. PATH_ACK,
    /// PATH_NEW_CONNECTION_ID and PATH_RETIRE_CONNECTION_ID map to their RFC 9000 counterparts. They have the same layout, apart from the
    /// path id that starts every multipath frame.
    /// </summary>
    public static (FrameType Type, FrameExtensions Extension) MapWireType(ulong type) => type switch
    {
        PathAck => (FrameType.Ack, FrameExtensions.Multipath),
        PathAck + 1 => (FrameType.AckEcn, FrameExtensions.Multipath),
        PathAbandon => (FrameType.PathAbandon, FrameExtensions.Multipath),
        PathBackup => (FrameType.PathBackup, FrameExtensions.Multipath),
        PathAvailable => (FrameType.PathAvailable, FrameExtensions.Multipath),
        PathNewConnectionId => (FrameType.NewConnectionId, FrameExtensions.Multipath),
        PathRetireConnectionId => (FrameType.RetireConnectionId, FrameExtensions.Multipath),
        MaxPathId => (FrameType.MaxPathId, FrameExtensions.Multipath),
        PathsBlocked => (FrameType.PathsBlocked, FrameExtensions.Multipath),
        PathConnectionIdsBlocked => (FrameType.PathConnectionIdsBlocked, FrameExtensions.Multipath),
        AddAddress or AddAddress + 1 => (FrameType.AddAddress, FrameExtensions.NatTraversal),
        ReachOut or ReachOut + 1 => (FrameType.ReachOut, FrameExtensions.NatTraversal),
        RemoveAddress => (FrameType.RemoveAddress, FrameExtensions.NatTraversal),
        ObservedAddress or ObservedAddress + 1 => (FrameType.ObservedAddress, FrameExtensions.ObservedAddress),
        _ => default,
    };
}
