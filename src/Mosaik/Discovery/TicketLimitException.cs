using Mosaik.Discovery.Driver;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>A node's own entry cannot take the ticket: too many of them, or too much data.</summary>
public sealed class TicketLimitException : MosaikException
{
    internal TicketLimitException(int count, long bytes)
        : base($"A peer entry is limited to {LocalEntry.MaxTickets} tickets with {LocalEntry.MaxTicketBytes} bytes of data in total. " +
            $"This change needs {count} tickets with {bytes} bytes. Remove tickets, or use shorter ones.")
    {
    }
}
