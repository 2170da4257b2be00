namespace Mosaik.Quic;

/// <summary>Describes why a connection was closed and which side closed it.</summary>
/// <param name="Kind">How the connection was closed.</param>
/// <param name="IsRemote">True if the peer closed the connection; false for a local close or a timeout.</param>
/// <param name="Code">
/// The application code for <see cref="QuicCloseKind.Application"/>, a <see cref="QuicError"/> for
/// <see cref="QuicCloseKind.Transport"/>, otherwise 0.
/// </param>
/// <param name="Reason">The reason phrase, which may be empty or truncated to fit a datagram.</param>
public sealed record QuicCloseInfo(QuicCloseKind Kind, bool IsRemote, ulong Code, string Reason)
{
    /// <summary>Returns a one-line description for logs and exception messages.</summary>
    public override string ToString()
    {
        var initiator = IsRemote ? "by the peer" : "locally";
        var text = Kind switch
        {
            QuicCloseKind.Application => $"closed {initiator} with application code {Code}",
            QuicCloseKind.Transport => $"closed {initiator} with transport error 0x{Code:x} ({GetErrorName(Code)})",
            QuicCloseKind.IdleTimeout => "timed out: nothing was received from the peer",
            QuicCloseKind.HandshakeTimeout => "timed out before the handshake was complete",
            QuicCloseKind.StatelessReset => "reset: the peer no longer knows the connection",
            _ => "refused: the peer supports no common QUIC version",
        };
        return Reason.Length == 0 ? text : $"{text}: {Reason}";
    }

    // The codes 0x100 to 0x1ff carry a TLS alert (RFC 9000 §20.1).
    private static string GetErrorName(ulong code) => code is >= (ulong)QuicError.CryptoError and < 0x200
        ? $"TLS alert {code - (ulong)QuicError.CryptoError}"
        : ((QuicError)code).ToString();
}
