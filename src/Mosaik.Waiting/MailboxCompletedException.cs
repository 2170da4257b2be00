using System.ComponentModel;

namespace Mosaik.Waiting;

/// <summary>
/// The exception that is thrown when reading from a <see cref="Mailbox{T}"/> that is completed and empty.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MailboxCompletedException : InvalidOperationException
{
    /// <summary>Creates the exception with the default message.</summary>
    public MailboxCompletedException()
        : base("The mailbox was completed and is empty.")
    {
    }

    /// <summary>Creates the exception with a message.</summary>
    /// <param name="message">The error message.</param>
    public MailboxCompletedException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with a message and an inner exception.</summary>
    /// <param name="message">The error message.</param>
    /// <param name="innerException">The cause.</param>
    public MailboxCompletedException(string message, Exception innerException)
        : base(message, innerException)
    {
    }
}
