namespace Mosaik.Quic;

/// <summary>Specifies which sides can send data on a stream (RFC 9000 §2.1).</summary>
public enum QuicStreamDirection
{
    /// <summary>Both sides send.</summary>
    Bidirectional,

    /// <summary>Only the side that opened the stream sends.</summary>
    Unidirectional,
}
