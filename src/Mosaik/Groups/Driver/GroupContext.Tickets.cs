using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Networking.Driver;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// Validates tickets, the credentials that a node publishes in its peer entry.
internal sealed partial class GroupContext
{
    /// <summary>
    /// Returns whether all ticket validators accept a peer entry. Validators are user code, so they never run on the group's loop, and an
    /// exception counts as a rejection.
    /// </summary>
    public bool HasValidTickets(PeerEntry entry, out Expiration expires)
    {
        Invariant.Holds(!Loop.IsCurrent);
        expires = Expiration.Never;
        if (Options.Tickets.Count == 0)
            return true;
        try
        {
            var now = TimeProvider.GetUtcNow();
            if (entry.ValidateTickets(Options.Tickets.LogWarnings(Logger), now, out expires))
                return true;
            var isOwn = entry.Id == LocalId;
            if (Logger.IsEnabled(LogLevel.Information) && LogLimiter.TryPass(isOwn ? "own tickets" : "tickets of a peer", out _)
                && entry.ExplainTickets(Options.Tickets, now) is { } reason)
            {
                var subject = isOwn ? "this node" : entry.Id.ToString("S", null);
                GroupsLog.TicketRefused(Logger, GroupId, subject, reason);
            }

            return false;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            if (LogLimiter.TryPass(nameof(GroupsLog.ValidatorFailed), out _))
                GroupsLog.ValidatorFailed(Logger, error, GroupId, entry.Id);
            return false;
        }
    }
}
