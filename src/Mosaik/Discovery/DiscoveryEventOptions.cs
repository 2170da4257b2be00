namespace Mosaik.Discovery;

/// <summary>Options that select the events that <see cref="NetworkDiscovery.EventsAsync"/> delivers.</summary>
public sealed record DiscoveryEventOptions
{
    /// <summary>
    /// Whether to deliver keep-alives, which are updates that change only the version of a peer entry. The default is
    /// true. If false, keep-alives also do not count toward <see cref="DiscoveryOptions.EventsBacklog"/>.
    /// </summary>
    public bool IncludeKeepAlives { get; init; } = true;
}
