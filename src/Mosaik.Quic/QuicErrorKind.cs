namespace Mosaik.Quic;

/// <summary>Specifies the cause of a <see cref="QuicException"/>.</summary>
public enum QuicErrorKind
{
    /// <summary>The connection is closed. <see cref="QuicException.CloseInfo"/> gives the reason.</summary>
    ConnectionClosed,

    /// <summary>
    /// A connection could not be established. <see cref="QuicException.CloseInfo"/> gives the reason.
    /// </summary>
    ConnectFailed,

    /// <summary>The peer reset its side of the stream with an application-defined code (RESET_STREAM).</summary>
    StreamReset,

    /// <summary>The peer stopped reading the stream with an application-defined code (STOP_SENDING).</summary>
    StreamStopped,

    /// <summary>
    /// This side has already closed that direction of the stream: it reset or finished the sending direction, or stopped reading.
    /// </summary>
    StreamEnded,

    /// <summary>The endpoint is closed.</summary>
    EndpointClosed,
}
