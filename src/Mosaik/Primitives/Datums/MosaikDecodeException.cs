namespace Mosaik.Primitives;

/// <summary>Received or stored bytes could not be decoded.</summary>
public sealed class MosaikDecodeException : MosaikException
{
    /// <summary>Creates the exception.</summary>
    /// <param name="reason">A short phrase that describes the error.</param>
    /// <param name="offset">Offset of the first offending byte.</param>
    /// <param name="innerException">The cause, if any.</param>
    public MosaikDecodeException(string reason, long offset, Exception? innerException = null)
        : base($"Cannot decode the data at byte {offset}: {reason}", innerException)
    {
        Reason = reason;
        Offset = offset;
    }

    /// <summary>A short description of the error.</summary>
    public string Reason { get; }

    /// <summary>Offset of the first offending byte.</summary>
    public long Offset { get; }
}
