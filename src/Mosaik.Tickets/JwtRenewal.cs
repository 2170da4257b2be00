using System.Globalization;
using Mosaik.Discovery;
using Mosaik.Networking.Driver;
using Mosaik.Tickets.Driver;
using Mosaik.Waiting;

namespace Mosaik.Tickets;

/// <summary>
/// Renews a node's JSON Web Token, so that the node's connections stay authorized. The node publishes the token as a ticket (a credential)
/// in its peer entry, the record that it gossips to other nodes.
/// </summary>
/// <remarks>
/// A new token is requested halfway through the current token's lifetime, and failed requests are retried. The previous token stays
/// published for up to a minute, because a peer whose clock is behind may not accept the new token yet. The node's other tickets are not
/// affected.
/// </remarks>
public sealed class JwtRenewal : IAsyncDisposable
{
    // The bounds of every wait. MaxDelay is also the timeout for obtaining a token.
    private static readonly TimeSpan MinDelay = TimeSpan.FromSeconds(1), MaxDelay = TimeSpan.FromMinutes(1);

    private readonly Network _network;
    private readonly LinkContext _context;
    private readonly Func<CancellationToken, Task<string>> _getToken;
    private readonly CancellationTokenSource _stopSource;
    private readonly Task _loop;
    private int _isDisposed;

    private JwtRenewal(Network network, Func<CancellationToken, Task<string>> getToken, Ticket ticket, Expiration expiration)
    {
        _network = network;
        _context = network.Local.Links;
        _getToken = getToken;
        _stopSource = CancellationTokenSource.CreateLinkedTokenSource(network.Local.Termination);
        _loop = _context.Scheduler.StartApplicationCode(() => RunAsync(ticket, expiration));
    }

    /// <summary>Publishes a node's first token, and renews it until the result is disposed or the node stops.</summary>
    /// <param name="network">The node.</param>
    /// <param name="getToken">
    /// Obtains a token for the node, with a timeout of one minute. An exception from the first call is thrown to the
    /// caller, and later exceptions are logged.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait for the first token.</param>
    /// <returns>An object that stops the renewal when it is disposed.</returns>
    /// <exception cref="FormatException">The first token is malformed or has expired.</exception>
    public static async Task<JwtRenewal> StartAsync(
        Network network, Func<CancellationToken, Task<string>> getToken, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(network);
        ArgumentNullException.ThrowIfNull(getToken);
        var (ticket, expiration) = await FetchAndPublishAsync(network, getToken, cancellationToken).ConfigureAwait(false);
        return new JwtRenewal(network, getToken, ticket, expiration);
    }

    /// <summary>Stops the renewal. The current token remains valid until it expires.</summary>
    /// <returns>A task that completes when the renewal has stopped.</returns>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        _stopSource.Cancel();
        await _loop.ConfigureAwait(false);
        _stopSource.Dispose();
    }

    private static async Task<(Ticket Ticket, Expiration End)> FetchAndPublishAsync(
        Network network, Func<CancellationToken, Task<string>> getToken, CancellationToken cancellationToken)
    {
        var time = network.Local.Links.TimeProvider;
        var text = await Deadline.RunAsync(
            time, MaxDelay, "Getting a token", peer: null,
            timeoutToken => new ValueTask<string>(getToken(timeoutToken).WaitAsync(timeoutToken)), cancellationToken).ConfigureAwait(false);
        var ticket = Jwt.TicketOf(text);
        if (!SignedToken.TryRead(ticket.Data.Span, out var parsedToken) || !parsedToken.TryGetTime("exp", out var expiration))
            throw new FormatException("The token's exp claim is not a valid number of seconds since 1970.");
        var now = time.GetUtcNow();
        if (expiration <= now)
            throw new FormatException(string.Create(CultureInfo.InvariantCulture, $"The token expired at {expiration:u} (this node's time is {now:u})."));
        network.Discovery.AddTicket(ticket);
        return (ticket, expiration is { } expiresAt ? Expiration.At(expiresAt) : Expiration.Never);
    }

    private static TimeSpan ClampDelay(TimeSpan time, TimeSpan max) => TimeSpan.FromTicks(Math.Clamp(time.Ticks, MinDelay.Ticks, max.Ticks));

    private async Task RunAsync(Ticket current, Expiration expiration)
    {
        var timer = new Signal(_context.Scheduler, _context.TimeProvider); // never set; used only for timed waits
        Ticket? previous = null;
        try
        {
            while (expiration.Time is { } expiresAt)
            {
                // Wait in short intervals and recheck the wall clock. Tokens expire by wall-clock time, but timers pause while the host is
                // suspended.
                var now = _context.TimeProvider.GetUtcNow();
                var renewAt = now + ((expiresAt - now) / 2);
                do
                {
                    await timer.WaitAsync(ClampDelay(renewAt - _context.TimeProvider.GetUtcNow(), MaxDelay), _stopSource.Token).ConfigureAwait(false);
                    RemoveTicket(ref previous);
                }
                while (_context.TimeProvider.GetUtcNow() < renewAt);

                (var next, expiration) = await RenewAsync(timer, expiresAt).ConfigureAwait(false);
                if (!next.Equals(current))
                    (previous, current) = (current, next);
            }
        }
        catch (Exception) when (_stopSource.IsCancellationRequested)
        {
            // Disposed, or the node has stopped.
        }

        RemoveTicket(ref previous);
    }

    private async Task<(Ticket Ticket, Expiration End)> RenewAsync(Signal timer, DateTimeOffset expiration)
    {
        for (var retryDelay = MinDelay; ; retryDelay = ClampDelay(retryDelay * 2, MaxDelay))
        {
            try
            {
                return await FetchAndPublishAsync(_network, _getToken, _stopSource.Token).ConfigureAwait(false);
            }
            catch (Exception e) when (!_stopSource.IsCancellationRequested)
            {
                // Retry more often as the expiration approaches.
                if (expiration - _context.TimeProvider.GetUtcNow() is { Ticks: > 0 } remaining)
                    retryDelay = ClampDelay(remaining / 2, max: retryDelay);
                TicketsLog.NotRenewed(_context.Logger, e, expiration, retryDelay);
            }

            await timer.WaitAsync(retryDelay, _stopSource.Token).ConfigureAwait(false);
        }
    }

    private void RemoveTicket(ref Ticket? ticket)
    {
        try
        {
            if (ticket is not null)
                _network.Discovery.RemoveTicket(ticket.Id);
        }
        catch (Networking.NetworkClosedException)
        {
            // The node has stopped and no longer publishes a peer entry.
        }

        ticket = null;
    }
}
