using System.Globalization;
using Mosaik.Discovery;
using Mosaik.Networking.Driver;
using Mosaik.Tickets.Driver;
using Mosaik.Waiting;

namespace Mosaik.Tickets;

/// <summary>
/// Renews the token in a node's peer entry, so that the node's connections stay authorized when a token expires.
/// </summary>
/// <remarks>
/// A new token is requested halfway through the current token's lifetime, and failed requests are retried. The previous token stays
/// published for up to a minute, because a peer whose clock is behind may not accept the new token yet. The node's other tickets are not
/// affected.
/// </remarks>
public sealed class JwtRenewal : IAsyncDisposable
{
    private static readonly TimeSpan MinDelay = TimeSpan.FromSeconds(1), MaxDelay = TimeSpan.FromMinutes(1);

    private readonly Network _network;
    private readonly LinkContext _node;
    private readonly Func<CancellationToken, Task<string>> _getToken;
    private readonly CancellationTokenSource _stop;
    private readonly Task _loop;
    private int _isDisposed;

    private JwtRenewal(Network network, Func<CancellationToken, Task<string>> getToken, Ticket ticket, Expiration expiration)
    {
        (_network, _node, _getToken) = (network, network.Local.Links, getToken);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(network.Local.Termination);
        _loop = _node.Scheduler.StartApplicationCode(() => RunAsync(ticket, expiration));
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
        var (ticket, expiration) = await AddAsync(network, getToken, cancellationToken).ConfigureAwait(false);
        return new JwtRenewal(network, getToken, ticket, expiration);
    }

    /// <summary>Stops the renewal. The current token remains valid until it expires.</summary>
    /// <returns>A task that completes when the renewal has stopped.</returns>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        _stop.Cancel();
        await _loop.ConfigureAwait(false);
        _stop.Dispose();
    }

    private static async Task<(Ticket Ticket, Expiration End)> AddAsync(
        Network network, Func<CancellationToken, Task<string>> getToken, CancellationToken cancellationToken)
    {
        var time = network.Local.Links.TimeProvider;
        var text = await Deadline.RunAsync(
            time, MaxDelay, "Getting a token", null, token => new ValueTask<string>(getToken(token).WaitAsync(token)), cancellationToken).ConfigureAwait(false);
        var ticket = Jwt.TicketOf(text);
        if (!SignedToken.TryRead(ticket.Data.Span, out var read) || !read.TryGetTime("exp", out var expiration))
            throw new FormatException("The token's exp claim is not an integer number of seconds since 1970.");
        var now = time.GetUtcNow();
        if (expiration <= now)
            throw new FormatException(string.Create(CultureInfo.InvariantCulture, $"The token expired at {expiration:u} (this node's time is {now:u})."));
        network.Discovery.AddTicket(ticket);
        return (ticket, expiration is { } at ? Expiration.At(at) : Expiration.Never);
    }

    private static TimeSpan Clamp(TimeSpan time, TimeSpan max) => time > max ? max : time < MinDelay ? MinDelay : time;

    private async Task RunAsync(Ticket current, Expiration expiration)
    {
        var timer = new Signal(_node.Scheduler, _node.TimeProvider); // never set; used only for timed waits
        Ticket? previous = null;
        try
        {
            while (expiration.Time is { } at)
            {
                // Wait in short intervals and recheck the wall clock. Tokens expire by wall-clock time, but timers pause while the host is
                // suspended.
                var now = _node.TimeProvider.GetUtcNow();
                var due = now + ((at - now) / 2);
                do
                {
                    await timer.WaitAsync(Clamp(due - _node.TimeProvider.GetUtcNow(), MaxDelay), _stop.Token).ConfigureAwait(false);
                    Remove(ref previous);
                }
                while (_node.TimeProvider.GetUtcNow() < due);

                (var next, expiration) = await RenewAsync(timer, at).ConfigureAwait(false);
                if (!next.Equals(current))
                    (previous, current) = (current, next);
            }
        }
        catch (Exception) when (_stop.IsCancellationRequested)
        {
            // Disposed, or the node has stopped.
        }

        Remove(ref previous);
    }

    private async Task<(Ticket Ticket, Expiration End)> RenewAsync(Signal timer, DateTimeOffset expiration)
    {
        for (var pause = MinDelay; ; pause = Clamp(pause * 2, MaxDelay))
        {
            try
            {
                return await AddAsync(_network, _getToken, _stop.Token).ConfigureAwait(false);
            }
            catch (Exception e) when (!_stop.IsCancellationRequested)
            {
                // Retry more often as the expiration approaches.
                if (expiration - _node.TimeProvider.GetUtcNow() is { Ticks: > 0 } remaining)
                    pause = Clamp(remaining / 2, pause);
                TicketsLog.NotRenewed(_node.Logger, e, expiration, pause);
            }

            await timer.WaitAsync(pause, _stop.Token).ConfigureAwait(false);
        }
    }

    private void Remove(ref Ticket? ticket)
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
