using Mosaik.Discovery.Driver;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>
/// Adding a ticket would exceed the limit on the number or total size of the tickets in this node's peer entry.
/// </summary>
public sealed class TicketLimitException : MosaikException
{
    internal TicketLimitException(int count, long bytes)
        : base($"A peer entry is limited to {LocalEntry.MaxTickets} tickets with {LocalEntry.MaxTicketBytes} bytes of data in total. " +
            $"This change needs {count} tickets with {bytes} bytes. Remove tickets, or use shorter ones.")
    {
    }
}
