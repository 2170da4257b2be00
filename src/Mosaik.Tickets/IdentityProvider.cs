using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Tickets.Driver;
using Mosaik.Waiting;

namespace Mosaik.Tickets;

/// <summary>
/// The keys of an OpenID Connect provider, for <see cref="JwtValidator"/>: fetched now, and again in the background, so that checking a
/// token never waits. While the provider cannot be reached the last ones count. Thread-safe.
/// </summary>
public sealed class IdentityProvider : IAsyncDisposable
{
    private readonly IdentityProviderOptions _options;
    private readonly KeyFetcher _fetcher;
    private readonly ILogger _logger;
    private readonly Signal _wanted;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _loop;
    private volatile JwtKey[] _keys;
    private int _isDisposed;

    private IdentityProvider(KeyFetcher fetcher, string issuer, JwtKey[] keys, IdentityProviderOptions options)
    {
        (_fetcher, Issuer, _keys, _options) = (fetcher, issuer, keys, options);
        _logger = options.LoggerFactory is { } loggers ? new GuardedLogger(loggers.CreateLogger("Mosaik.Tickets")) : NullLogger.Instance;
        _wanted = new Signal(timeProvider: options.TimeProvider);
        _loop = TaskScheduler.Default.Start(RunAsync);
    }

    /// <summary>What its tokens have as <c>iss</c>.</summary>
    public string Issuer { get; }

    /// <summary>Its keys for signatures, as they were fetched last.</summary>
    public IReadOnlyList<JwtKey> Keys => _keys;

    /// <summary>Reads <c>.well-known/openid-configuration</c> of a provider, and the keys that it names.</summary>
    /// <param name="issuer">Such as <c>https://login.example.org/realms/shop</c>; <c>http</c> only on this host.</param>
    /// <param name="options">Null = the defaults.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The provider, to be disposed.</returns>
    /// <exception cref="IdentityProviderException">It cannot be reached, is another one, or has no key that can be used.</exception>
    public static async Task<IdentityProvider> ConnectAsync(
        Uri issuer, IdentityProviderOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(issuer);
        options ??= new IdentityProviderOptions();
        OptionCheck.Require(KeyFetcher.IsSafe(issuer), nameof(issuer), "must be an address with https, or with http on this host");
        OptionCheck.PositiveUpTo(30, options.MinRefreshInterval, nameof(options.MinRefreshInterval));
        OptionCheck.Require(options.RefreshInterval >= options.MinRefreshInterval, nameof(options.RefreshInterval), "must be at least MinRefreshInterval");
        OptionCheck.NotNull(options.TimeProvider, nameof(options.TimeProvider));
        var fetcher = new KeyFetcher(issuer, options.HttpClient);
        try
        {
            var (name, keys) = await fetcher.FetchAsync(cancellationToken).ConfigureAwait(false);
            return keys.Length > 0
                ? new IdentityProvider(fetcher, name, keys, options)
                : throw new IdentityProviderException(issuer, "has no public key for signatures that can be used here.");
        }
        catch
        {
            fetcher.Dispose();
            throw;
        }
    }

    /// <summary>Fetches no more; validators go on with the last keys.</summary>
    /// <returns>A task for that.</returns>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        _stop.Cancel();
        await _loop.ConfigureAwait(false);
        _fetcher.Dispose();
        _stop.Dispose();
    }

    /// <summary>A token was signed by a key that is not known. Anybody can send such tokens, so they do not set the pace.</summary>
    internal void RefreshSoon() => _wanted.Set();

    private async Task RunAsync()
    {
        var rest = new Signal(timeProvider: _options.TimeProvider); // never set
        try
        {
            while (true)
            {
                await rest.WaitAsync(_options.MinRefreshInterval, _stop.Token).ConfigureAwait(false);
                await _wanted.WaitAsync(_options.RefreshInterval - _options.MinRefreshInterval, _stop.Token).ConfigureAwait(false);
                try
                {
                    _keys = (await _fetcher.FetchAsync(_stop.Token).ConfigureAwait(false)).Keys;
                }
                catch (IdentityProviderException e)
                {
                    TicketsLog.KeysNotFetched(_logger, e.Message, _keys.Length, _options.MinRefreshInterval);
                    _wanted.Set();
                }
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // Disposed.
        }
    }
}
