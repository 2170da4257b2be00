namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>How to handle an incoming request to establish a bond (the connection between two members of a group).</summary>
internal enum InboundBondDecision
{
    /// <summary>Accept the connection as the bond to this peer.</summary>
    Accept,

    /// <summary>Replace the existing bond with this connection, once the peer has proven that it knows the group key.</summary>
    Replace,

    /// <summary>Close this connection with code 30429, because another connection to the peer takes precedence.</summary>
    AlreadyBonded,
}
