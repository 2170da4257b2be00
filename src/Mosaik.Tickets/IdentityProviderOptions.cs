using Microsoft.Extensions.Logging;

namespace Mosaik.Tickets;

/// <summary>How the keys of an identity provider are kept up to date.</summary>
public sealed record IdentityProviderOptions
{
    /// <summary>How often the keys are fetched; default 15 minutes. So long a key that the provider has withdrawn may still count.</summary>
    public TimeSpan RefreshInterval { get; init; } = TimeSpan.FromMinutes(15);

    /// <summary>The least time between two fetches, which a token of an unknown key or a failure brings forward; default 30 s.</summary>
    public TimeSpan MinRefreshInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Makes the requests, for a proxy, a header or a root of one's own; it is not disposed. Null = a client of its own.</summary>
    public HttpClient? HttpClient { get; init; }

    /// <summary>Hears of fetches that fail; null = nobody does.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>The clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;
}
