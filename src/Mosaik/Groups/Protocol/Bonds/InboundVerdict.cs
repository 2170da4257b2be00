namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>How to handle an incoming HandshakeStart.</summary>
internal enum InboundVerdict
{
    /// <summary>The connection may become the bond.</summary>
    Accept,

    /// <summary>The connection may replace the existing bond, once the peer has proven the group key.</summary>
    Replace,

    /// <summary>Another connection takes precedence, so this one is closed with code 30429.</summary>
    AlreadyBonded,
}
