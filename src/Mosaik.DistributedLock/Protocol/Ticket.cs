using System.Globalization;
using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.DistributedLock.Protocol;

/// <summary>What a ticket asks for. The values are part of the ticket's name in the table.</summary>
internal enum TicketKind
{
    Permit = 's',
    Read = 'r',
    Write = 'w',
}

/// <summary>A request for a semaphore or a reader-writer lock.</summary>
/// <remarks>
/// The table knows only exclusive locks. A ticket is an exclusive lock whose name is unique, so the table grants it immediately, and its
/// fencing token is its position in the queue of the resource. Nodes that do not know tickets replicate, save and expire them like any
/// other lock. No name of a real lock starts with <see cref="Prefix"/>, because all versions hash names that contain surrogates.
/// </remarks>
/// <param name="Kind">The kind of access.</param>
/// <param name="Resource">Identifies the semaphore or the reader-writer lock.</param>
/// <param name="Permits">The size of the semaphore. It is not replicated: each caller applies its own.</param>
internal sealed record Ticket(TicketKind Kind, string Resource, int Permits = 0)
{
    private const string Prefix = "\U0001F3AB";
    private const int ResourceLength = 2 * UniqueId.Length;

    /// <summary>A semaphore and a reader-writer lock with the same name are different resources.</summary>
    public static Ticket For(TicketKind kind, string name, int permits = 0) =>
        new(kind, UniqueId.Hash(MemoryMarshal.AsBytes(((kind == TicketKind.Permit ? 's' : 'l') + name).AsSpan())).ToString(null, null), permits);

    /// <summary>Returns the ticket that a name in the table stands for, or null for an exclusive lock.</summary>
    public static Ticket? Parse(string name) => name.Length > Prefix.Length + ResourceLength && name.StartsWith(Prefix, StringComparison.Ordinal)
        ? new Ticket((TicketKind)name[Prefix.Length], name.Substring(Prefix.Length + 1, ResourceLength))
        : null;

    /// <summary>The name in the table.</summary>
    public string NameOf(ulong session, ulong request) => string.Create(CultureInfo.InvariantCulture, $"{Prefix}{(char)Kind}{Resource}{session:x16}{request:x}");
}
