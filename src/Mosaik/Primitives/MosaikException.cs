namespace Mosaik.Primitives;

/// <summary>
/// The base class of Mosaik's exceptions. Derived exceptions carry the information needed to decide whether to retry.
/// Mosaik also throws standard exceptions: <see cref="System.Threading.Channels.ChannelClosedException"/> for a closed
/// stream, <see cref="NotSupportedException"/> for a type that cannot be serialized, and the usual .NET exceptions for
/// invalid arguments.
/// </summary>
public abstract class MosaikException : Exception
{
    /// <summary>Creates the exception.</summary>
    /// <param name="message">The error message.</param>
    /// <param name="innerException">The cause, if any.</param>
    protected MosaikException(string message, Exception? innerException = null)
        : base(message, innerException)
    {
    }

    /// <summary>Whether the failure is temporary, so that the same call may succeed later.</summary>
    public virtual bool IsTransient => false;

    /// <summary>
    /// Whether the call can be retried without the risk that it takes effect twice. A retry policy must check this
    /// property and <see cref="IsTransient"/>. It is false if the outcome of the call is unknown.
    /// </summary>
    public virtual bool IsSafeToRepeat => IsTransient;
}
