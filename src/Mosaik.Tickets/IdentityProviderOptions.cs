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
    /// The minimum time between two fetches. It limits the early refreshes that a token with an unknown key or a failed
    /// fetch triggers. The default is 30 s.
    /// </summary>
    public TimeSpan MinRefreshInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The client for the requests, for example with a proxy, extra headers or a custom root certificate. It is not
    /// disposed. Null (the default) creates a dedicated client.
    /// </summary>
    public HttpClient? HttpClient { get; init; }

    /// <summary>The factory for the logger that reports failed fetches. Null (the default) disables logging.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>The source of time and timers. The default is the system clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;
}
