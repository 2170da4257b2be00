namespace Mosaik.Quic;

/// <summary>The exception that is thrown for all failures of QUIC connections and streams.</summary>
/// <remarks>
/// Usage errors, such as concurrent reads or invalid arguments, throw the standard .NET exceptions instead.
/// </remarks>
public class QuicException : IOException
{
    /// <summary>Creates the exception with a kind and a message.</summary>
    public QuicException(QuicErrorKind kind, string message)
        : base(message) => Kind = kind;

    /// <summary>Creates the exception with the application error code of a stream.</summary>
    public QuicException(QuicErrorKind kind, string message, ulong errorCode)
        : base(message)
    {
        Kind = kind;
        ErrorCode = errorCode;
    }

    /// <summary>Creates the exception for a closed connection.</summary>
    public QuicException(QuicErrorKind kind, string message, QuicCloseInfo closeInfo)
        : base(message)
    {
        ArgumentNullException.ThrowIfNull(closeInfo);
        Kind = kind;
        CloseInfo = closeInfo;
        ErrorCode = closeInfo.Code;
    }

    /// <summary>Creates the exception with an inner exception, such as a socket error.</summary>
    public QuicException(QuicErrorKind kind, string message, Exception innerException)
        : base(message, innerException) => Kind = kind;

    /// <summary>The kind of failure.</summary>
    public QuicErrorKind Kind { get; }

    /// <summary>The connection close code or stream error code, depending on <see cref="Kind"/>; 0 if there is none.</summary>
    public ulong ErrorCode { get; }

    /// <summary>The reason why the connection closed, or null if the failure did not close a connection.</summary>
    public QuicCloseInfo? CloseInfo { get; }

    /// <summary>Whether the peer caused the failure.</summary>
    public bool IsRemote => CloseInfo?.IsRemote ?? Kind is QuicErrorKind.StreamReset or QuicErrorKind.StreamStopped;

    /// <summary>
    /// The application error code that either side supplied. It is null for transport errors, timeouts and stateless
    /// resets.
    /// </summary>
    public ulong? ApplicationCode => CloseInfo switch
    {
        { Kind: QuicCloseKind.Application } info => info.Code,
        null when Kind is QuicErrorKind.StreamReset or QuicErrorKind.StreamStopped => ErrorCode,
        _ => null,
    };
}
