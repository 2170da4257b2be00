using System.ComponentModel;

namespace Mosaik.Networking.Transport;

/// <summary>The cause of a <see cref="TransportException"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum TransportErrorKind
{
    /// <summary>The connection was closed or lost.</summary>
    ConnectionClosed,

    /// <summary>The connection could not be established.</summary>
    ConnectFailed,

    /// <summary>The peer aborted its sending side of the stream.</summary>
    StreamReset,

    /// <summary>The peer no longer reads the stream.</summary>
    StreamStopped,

    /// <summary>This node has already finished or aborted its sending side of the stream.</summary>
    StreamEnded,

    /// <summary>The transport is closed.</summary>
    TransportClosed,
}
