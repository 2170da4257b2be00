using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Tickets.Driver;
using Mosaik.Waiting;

namespace Mosaik.Tickets;

/// <summary>
/// Provides the signing keys of an OpenID Connect provider to a <see cref="JwtValidator"/>. The keys are fetched on
/// connect and refreshed in the background, so token validation never waits. While the provider is unreachable, the
/// last fetched keys remain in use. This class is thread-safe.
/// </summary>
public sealed class IdentityProvider : IAsyncDisposable
{
    private readonly IdentityProviderOptions _options;
    private readonly KeyFetcher _fetcher;
    private readonly ILogger _logger;
    private readonly Signal _refreshRequested;
    private readonly CancellationTokenSource _stopSource = new();
    private readonly Task _loop;
    private volatile JwtKey[] _keys;
    private int _isDisposed;

    private IdentityProvider(KeyFetcher fetcher, string issuer, JwtKey[] keys, IdentityProviderOptions options)
    {
        _fetcher = fetcher;
        Issuer = issuer;
        _keys = keys;
        _options = options;
        _logger = options.LoggerFactory is { } loggers ? new GuardedLogger(loggers.CreateLogger("Mosaik.Tickets")) : NullLogger.Instance;
        _refreshRequested = new Signal(timeProvider: options.TimeProvider);
        _loop = TaskScheduler.Default.StartApplicationCode(RunAsync);
    }

    /// <summary>The value of the <c>iss</c> claim in the provider's tokens.</summary>
    public string Issuer { get; }

    /// <summary>The provider's signing keys, as last fetched.</summary>
    public IReadOnlyList<JwtKey> Keys => _keys;

    /// <summary>
    /// Reads the provider's <c>.well-known/openid-configuration</c> document and fetches its signing keys.
    /// </summary>
    /// <param name="issuer">
    /// The issuer URL, such as <c>https://login.example.org/realms/shop</c>. Plain <c>http</c> is allowed only on
    /// loopback.
    /// </param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <returns>The provider, which the caller must dispose.</returns>
    /// <exception cref="IdentityProviderException">
    /// The provider is unreachable, reports a different issuer, or has no usable key.
    /// </exception>
    public static async Task<IdentityProvider> ConnectAsync(
        Uri issuer, IdentityProviderOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(issuer);
        options ??= new IdentityProviderOptions();
        OptionCheck.Require(KeyFetcher.IsSafe(issuer), nameof(issuer),
            "must be an https URL, or an http URL on the loopback interface");
        OptionCheck.RequirePositiveUpToDays(30, options.MinRefreshInterval, nameof(options.MinRefreshInterval)); // 30 days
        OptionCheck.Require(options.RefreshInterval >= options.MinRefreshInterval, nameof(options.RefreshInterval), "must be at least MinRefreshInterval");
        OptionCheck.RequireNotNull(options.TimeProvider, nameof(options.TimeProvider));
        var fetcher = new KeyFetcher(issuer, options.HttpClient);
        try
        {
            var (name, keys) = await fetcher.FetchAsync(cancellationToken).ConfigureAwait(false);
            return new IdentityProvider(fetcher, name, keys, options);
        }
        catch
        {
            fetcher.Dispose();
            throw;
        }
    }

    /// <summary>Stops refreshing the keys. Validators continue to use the last fetched keys.</summary>
    /// <returns>A task that completes when refreshing has stopped.</returns>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        _stopSource.Cancel();
        await _loop.ConfigureAwait(false);
        _fetcher.Dispose();
        _stopSource.Dispose();
    }

    /// <summary>
    /// Requests an early key refresh, because a token was signed with an unknown key. Refreshes are rate limited, because anyone can send
    /// such tokens.
    /// </summary>
    internal void RequestRefresh() => _refreshRequested.Set();

    private async Task RunAsync()
    {
        var timer = new Signal(timeProvider: _options.TimeProvider); // never set; used only for timed waits
        try
        {
            while (true)
            {
                await timer.WaitAsync(_options.MinRefreshInterval, _stopSource.Token).ConfigureAwait(false);
                await _refreshRequested.WaitAsync(_options.RefreshInterval - _options.MinRefreshInterval, _stopSource.Token).ConfigureAwait(false);
                try
                {
                    _keys = (await _fetcher.FetchAsync(_stopSource.Token).ConfigureAwait(false)).Keys;
                }
                catch (IdentityProviderException e)
                {
                    TicketsLog.KeysNotFetched(_logger, e.Message, _keys.Length, _options.MinRefreshInterval);
                    _refreshRequested.Set();
                }
            }
        }
        catch (OperationCanceledException) when (_stopSource.IsCancellationRequested)
        {
            // Disposed.
        }
    }
}
