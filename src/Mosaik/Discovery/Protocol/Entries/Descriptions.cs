using System.Text;
using System.Text.Unicode;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>
/// Stores descriptions: named strings that a node publishes in its peer entry. Each description is encoded as a ticket (an opaque, typed
/// attachment to the entry), so that nodes of all versions preserve and forward it (docs/protocol/discovery.md#descriptions).
/// </summary>
/// <remarks>A ticket's type is called its class. The other ticket classes that the library publishes are also defined here.</remarks>
internal static class Descriptions
{
    /// <summary>
    /// The maximum size of a description, in bytes. An entry with several descriptions should still fit in a gossip announcement.
    /// </summary>
    public const int MaxBytes = 1024;

    private static readonly UniqueId RootClassId = UniqueId.Hash("mosaik.net/description/1"u8);
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>
    /// The ticket class under which a node publishes the definitions of its groups. That ticket is exempt from the ticket limits.
    /// </summary>
    public static TicketClass GroupDefinitionsClass { get; } = (TicketClass)UniqueId.Hash("mosaik.net/groups/definitions/1"u8);

    /// <summary>The ticket class under which a node publishes its quota usage. That ticket is exempt from the ticket limits.</summary>
    public static TicketClass QuotaUsageClass { get; } = (TicketClass)UniqueId.Hash("mosaik.net/groups/quotas/1"u8);

    /// <summary>The ticket class under which an entry of layout 0.3 lists its functions. That ticket is exempt from the ticket limits.</summary>
    public static TicketClass FunctionsClass { get; } = (TicketClass)UniqueId.Hash("mosaik.net/functions/1"u8);

    /// <summary>The ticket class under which a node lists its consumers of streams. That ticket is exempt from the ticket limits.</summary>
    public static TicketClass ConsumersClass { get; } = (TicketClass)UniqueId.Hash("mosaik.net/streams/consumers/1"u8);

    /// <summary>The ticket class under which a node lists the shared subscriptions that it knows. That ticket is exempt from the ticket limits.</summary>
    public static TicketClass SubscriptionsClass { get; } = (TicketClass)UniqueId.Hash("mosaik.net/streams/subscriptions/1"u8);

    public static bool IsExemptFromLimits(TicketClass ticketClass) =>
        ticketClass == GroupDefinitionsClass || ticketClass == QuotaUsageClass || ticketClass == FunctionsClass || ticketClass == ConsumersClass
        || ticketClass == SubscriptionsClass;

    public static TicketClass GetTicketClass(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return (TicketClass)RootClassId.Derive(name);
    }

    /// <exception cref="ArgumentException">The string is too long or contains an unpaired surrogate.</exception>
    public static Ticket CreateTicket(string name, string text) => StrictUtf8.GetBytes(text) is { Length: <= MaxBytes } bytes
        ? new Ticket(GetTicketClass(name), bytes)
        : throw new ArgumentException(
            $"A description must be at most {MaxBytes} bytes, because every node stores it. Put larger data into a "
            + "collection.", nameof(text));

    /// <summary>Returns a description, or null if it is missing, too long or not valid UTF-8.</summary>
    public static string? Find(PeerEntry entry, string name) =>
        entry.TicketsOf(GetTicketClass(name)).FirstOrDefault() is { Data: { Length: <= MaxBytes } data } && Utf8.IsValid(data.Span)
            ? StrictUtf8.GetString(data.Span)
            : null;
}
