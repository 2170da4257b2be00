using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Waiting;

/// <summary>
/// The exception that is thrown when reading from a <see cref="Mailbox{T}"/> that is completed and empty.
/// </summary>
[SuppressMessage("Design", "CA1032", Justification = "Only the mailbox creates it.")]
internal sealed class MailboxCompletedException() : InvalidOperationException("The mailbox was completed and is empty.");
