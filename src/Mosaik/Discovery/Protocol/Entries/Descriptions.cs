using System.Text;
using System.Text.Unicode;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>
/// Named strings in a peer entry. Each is stored as a ticket, so nodes of all versions preserve and forward it
/// (docs/protocol/discovery.md#descriptions).
/// </summary>
internal static class Descriptions
{
    /// <summary>The size limit of one description, chosen so that an entry with several still fits in an announcement.</summary>
    public const int MaxBytes = 1024;

    private static readonly UniqueId Root = UniqueId.Hash("mosaik.net/description/1"u8);
    private static readonly UTF8Encoding Strict = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>The class of the ticket in which a node announces the definitions of its groups. It does not count against ticket limits.</summary>
    public static TicketClass GroupDefinitions { get; } = (TicketClass)UniqueId.Hash("mosaik.net/groups/definitions/1"u8);

    /// <summary>The class of the ticket in which a node announces the use of its quotas. It does not count against ticket limits.</summary>
    public static TicketClass QuotaUsage { get; } = (TicketClass)UniqueId.Hash("mosaik.net/groups/quotas/1"u8);

    public static TicketClass ClassOf(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return (TicketClass)Root.Derive(name);
    }

    /// <exception cref="ArgumentException">The text is too long, or has half a surrogate pair.</exception>
    public static Ticket TicketOf(string name, string text) => Strict.GetBytes(text) is { Length: <= MaxBytes } bytes
        ? new Ticket(ClassOf(name), bytes)
        : throw new ArgumentException(
            $"A description must be at most {MaxBytes} bytes, because every node stores it. Put larger data into a "
            + "collection.", nameof(text));

    /// <summary>Returns a description, or null if it is missing, too long or not valid UTF-8.</summary>
    public static string? Find(PeerEntry entry, string name) =>
        entry.TicketsOf(ClassOf(name)).FirstOrDefault() is { Data: { Length: <= MaxBytes } data } && Utf8.IsValid(data.Span)
            ? Strict.GetString(data.Span)
            : null;
}
