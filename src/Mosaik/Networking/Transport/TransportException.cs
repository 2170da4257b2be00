using System.ComponentModel;
using Mosaik.Primitives;

namespace Mosaik.Networking.Transport;

/// <summary>A connection or stream of the transport failed.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class TransportException : MosaikException
{
    /// <summary>Creates the exception.</summary>
    /// <param name="kind">The cause of the failure.</param>
    /// <param name="message">The error message.</param>
    /// <param name="closeInfo">How the connection was closed, or null if it was not.</param>
    /// <param name="innerException">The cause, if any.</param>
    public TransportException(
        TransportErrorKind kind,
        string message,
        TransportCloseInfo? closeInfo = null,
        Exception? innerException = null)
        : base(message, innerException)
    {
        Kind = kind;
        CloseInfo = closeInfo;
    }

    /// <summary>The cause of the failure.</summary>
    public TransportErrorKind Kind { get; }

    /// <summary>How the connection was closed, or null if it was not.</summary>
    public TransportCloseInfo? CloseInfo { get; }

    /// <summary>The code with which the stream was reset or stopped.</summary>
    public CloseCode StreamCode { get; init; }

    /// <inheritdoc/>
    public override bool IsTransient => Kind is not (TransportErrorKind.StreamEnded or TransportErrorKind.TransportClosed);
}
