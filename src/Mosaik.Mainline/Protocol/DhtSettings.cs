namespace Mosaik.Mainline.Protocol;

/// <summary>The protocol settings of a DHT node.</summary>
internal sealed record DhtSettings
{
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The maximum number of concurrent lookups. Further lookups are queued.</summary>
    public int MaxConcurrentLookups { get; init; } = 4;

    /// <summary>The maximum number of concurrent queries per lookup.</summary>
    public int MaxQueriesInFlight { get; init; } = 20;

    /// <summary>The maximum sustained query rate. This many queries may also be sent in one burst.</summary>
    public int MaxQueriesPerSecond { get; init; } = 200;

    /// <summary>Whether the node answers queries and stores items. Other nodes add only servers to their routing tables.</summary>
    public bool IsServer { get; init; }
}
