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
    public bool HasValidTickets(PeerEntry entry, out Expiration expiration)
    {
        Invariant.Holds(!Loop.IsCurrent);
        expiration = Expiration.Never;
        if (Options.Tickets.Count == 0)
            return true;
        try
        {
            var now = TimeProvider.GetUtcNow();
            if (entry.ValidateTickets(Options.Tickets, now, out expiration))
                return true;
            var isLocal = entry.Id == LocalId;
            if (Logger.IsEnabled(LogLevel.Information) && LogLimiter.ShouldLog(isLocal ? "own tickets" : "tickets of a peer", out _)
                && entry.ExplainTickets(Options.Tickets, now) is { } reason)
            {
                var subject = isLocal ? "this node" : entry.Id.ToString("S", null);
                GroupsLog.TicketRefused(Logger, GroupId, subject, reason);
            }

            return false;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            if (LogLimiter.ShouldLog(nameof(GroupsLog.ValidatorFailed), out _))
                GroupsLog.ValidatorFailed(Logger, error, GroupId, entry.Id);
            return false;
        }
    }
}
