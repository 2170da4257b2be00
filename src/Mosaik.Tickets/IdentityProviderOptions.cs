using Microsoft.Extensions.Logging;

namespace Mosaik.Tickets;

/// <summary>Options for refreshing the keys of an <see cref="IdentityProvider"/>.</summary>
public sealed record IdentityProviderOptions
{
    /// <summary>
    /// How often the keys are fetched. The default is 15 minutes. A key that the provider has revoked may be accepted
    /// for this long.
    /// </summary>
    public TimeSpan RefreshInterval { get; init; } = TimeSpan.FromMinutes(15);

    /// <summary>
    /// The minimum time between two key fetches. Keys are fetched early after a failed fetch, or when a token is signed with an unknown
    /// key. This option limits the rate of those early fetches. The default is 30 s.
    /// </summary>
    public TimeSpan MinRefreshInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The HTTP client that fetches the keys. Set it to use a proxy, extra headers or a custom root certificate. The caller remains
    /// responsible for disposing the client. Null (the default) creates a dedicated client.
    /// </summary>
    public HttpClient? HttpClient { get; init; }

    /// <summary>The factory for the logger that reports failed fetches. Null (the default) disables logging.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>The source of time and timers. The default is the system clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;
}
