namespace Mosaik.Quic.Wire;

/// <summary>Extensions that bring frames of their own. Each is on when both ends have sent its transport parameter.</summary>
[Flags]
internal enum FrameExtensions : byte
{
    /// <summary>The frames of RFC 9000 and 9221 alone.</summary>
    None = 0,

    /// <summary>Several paths in one connection (draft-ietf-quic-multipath).</summary>
    Multipath = 1,

    /// <summary>The ends tell each other their addresses, as iroh does it.</summary>
    NatTraversal = 2,

    /// <summary>The peer tells where it sees us (draft-ietf-quic-address-discovery).</summary>
    ObservedAddress = 4,
}

/// <summary>The frames that only some peers may send, all in 1-RTT packets (docs/protocol/paths.md#frames).</summary>
/// <remarks>Where there are two types, the second is the first plus one: with ECN counts, or with an address of IPv6.</remarks>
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
    public const ulong PathIdsBlocked = 0x3e7c;
    public const ulong AddAddress = 0x3d7f90;
    public const ulong ReachOut = 0x3d7f92;
    public const ulong RemoveAddress = 0x3d7f94;
    public const ulong ObservedAddress = 0x9f81a6;

    /// <summary>
    /// What a type is read as, and whose it is; <see cref="FrameExtensions.None"/> if it is unknown. All frames of multipath begin
    /// with a path id, and three of them go on as frames of RFC 9000.
    /// </summary>
    public static (FrameType Type, FrameExtensions Extension) Find(ulong type) => type switch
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
        PathIdsBlocked => (FrameType.PathIdsBlocked, FrameExtensions.Multipath),
        AddAddress or AddAddress + 1 => (FrameType.AddAddress, FrameExtensions.NatTraversal),
        ReachOut or ReachOut + 1 => (FrameType.ReachOut, FrameExtensions.NatTraversal),
        RemoveAddress => (FrameType.RemoveAddress, FrameExtensions.NatTraversal),
        ObservedAddress or ObservedAddress + 1 => (FrameType.ObservedAddress, FrameExtensions.ObservedAddress),
        _ => default,
    };
}
