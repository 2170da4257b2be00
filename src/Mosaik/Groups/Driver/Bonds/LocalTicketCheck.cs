using Mosaik.Discovery;
using Mosaik.Networking.Driver;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Checks whether the group's validators accept this node's tickets (credentials), whenever the local peer entry changes or a ticket
/// expires. The validators run in the background, and <paramref name="onValidated"/> receives the result on the group's loop.
/// </summary>
internal sealed class LocalTicketCheck(GroupContext context, TaskSet tasks, Action<bool> onValidated)
{
    private SignedPeerEntry? _latestEntry;

    /// <summary>When the tickets must be validated again.</summary>
    public Expiration ExpiresAt { get; private set; }

    public void StartValidation()
    {
        Invariant.Holds(context.Loop.IsCurrent);
        if (context.Options.Tickets.Count == 0)
            return;
        var localEntry = context.Discovery.Me;
        _latestEntry = localEntry;
        ExpiresAt = Expiration.Never;
        tasks.Start(async () =>
        {
            var isValid = context.HasValidTickets(localEntry.Entry, out var expiration);
            await context.Loop.PostAsync(() =>
            {
                if (!ReferenceEquals(_latestEntry, localEntry))
                    return; // a newer peer entry is being validated
                ExpiresAt = isValid ? expiration : Expiration.Never;
                onValidated(isValid);
            }).ConfigureAwait(false);
        });
    }
}
