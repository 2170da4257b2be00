using System.Text;
using Microsoft.IdentityModel.Tokens;
using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>
/// Converts JSON Web Tokens (RFC 7519) to tickets, the credentials that nodes publish in their peer entries.
/// </summary>
public static class Jwt
{
    /// <summary>The ticket class of all JWT tickets, regardless of their issuer.</summary>
    public static TicketClass Class { get; } = "mosaik.tickets.jwt.v1";

    /// <summary>
    /// Wraps a token in a ticket. Every node in the network can read the token, so it must not be valid for any other
    /// purpose.
    /// </summary>
    /// <param name="token">
    /// The token in compact form, <c>header.claims.signature</c>. Surrounding white space is ignored.
    /// </param>
    /// <returns>The ticket, for <see cref="NetworkDiscovery.AddTicket"/>.</returns>
    /// <exception cref="FormatException">The string is not a signed JSON Web Token.</exception>
    public static Ticket TicketOf(string token)
    {
        ArgumentNullException.ThrowIfNull(token);
        if (token.Length > TokenValidationParameters.DefaultMaximumTokenSizeInBytes)
            throw new FormatException($"A JSON Web Token must have at most {TokenValidationParameters.DefaultMaximumTokenSizeInBytes} characters.");
        var bytes = Encoding.UTF8.GetBytes(token.Trim());
        return SignedToken.TryRead(bytes, out _)
            ? new Ticket(Class, bytes)
            : throw new FormatException(
                "The value is not a signed JSON Web Token. A token must have three base64url parts separated by dots.");
    }
}
