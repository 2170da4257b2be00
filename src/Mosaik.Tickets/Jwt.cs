using System.Text;
using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>JSON Web Tokens (RFC 7519) as tickets.</summary>
public static class Jwt
{
    /// <summary>The class of all of them, whoever has issued them.</summary>
    public static TicketClass Class { get; } = "mosaik.tickets.jwt.v1";

    /// <summary>A token as a ticket. Every node of the network can read it: it must be good for this purpose alone.</summary>
    /// <param name="token">Its compact form, <c>header.claims.signature</c>; white space around it is left out.</param>
    /// <returns>The ticket, for <see cref="NetworkDiscovery.AddTicket"/>.</returns>
    /// <exception cref="FormatException">It is no signed token.</exception>
    public static Ticket TicketOf(string token)
    {
        ArgumentNullException.ThrowIfNull(token);
        var bytes = Encoding.UTF8.GetBytes(token.Trim());
        return SignedToken.TryRead(bytes, out _)
            ? new Ticket(Class, bytes)
            : throw new FormatException("This is no signed JSON Web Token, which has three parts of base64url with dots between them.");
    }
}
