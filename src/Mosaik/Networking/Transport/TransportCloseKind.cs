using System.ComponentModel;

namespace Mosaik.Networking.Transport;

/// <summary>Specifies how a connection was closed.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum TransportCloseKind
{
    /// <summary>One side closed the connection with an application code.</summary>
    Application,

    /// <summary>One side detected a violation of the transport protocol, or rejected the handshake.</summary>
    Protocol,

    /// <summary>The connection timed out because nothing was received from the peer.</summary>
    TimedOut,

    /// <summary>The peer reset the connection because it no longer has state for it.</summary>
    Reset,

    /// <summary>The local transport was closed or aborted.</summary>
    Local,
}
