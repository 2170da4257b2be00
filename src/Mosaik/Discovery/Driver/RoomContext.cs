using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// What a room that is built on discovery shares with all its parts: identity, clock, scheduler, the catalog, and the way to open a
/// link of its protocol.
/// </summary>
/// <param name="discovery">Of the node.</param>
/// <param name="protocol">Of the room.</param>
/// <param name="logger">Where the room logs.</param>
internal abstract class RoomContext(NetworkDiscovery discovery, WireProtocol protocol, ILogger logger)
{
    private readonly LocalNode _node = discovery.Driver.Node;
    private readonly long _epoch = discovery.Driver.Node.Links.TimeProvider.GetTimestamp();

    public NetworkId NetworkId => _node.NetworkId;

    public PeerId LocalId => _node.Id;

    public string LocalName => _node.Name;

    public NetworkDiscovery Discovery => discovery;

    public TimeProvider TimeProvider { get; } = discovery.Driver.Node.Links.TimeProvider;

    public TaskScheduler Scheduler { get; } = discovery.Driver.Node.Links.Scheduler;

    public RandomSource Random => discovery.Driver.Random;

    public ILogger Logger => logger;

    /// <summary>Keeps messages that a peer can cause at will from flooding the log.</summary>
    public LogLimiter LogLimiter { get; } = new(discovery.Driver.Node.Links.TimeProvider);

    /// <summary>Peers that are farther away are refused; null = nobody is.</summary>
    public TimeSpan? MaxRtt => discovery.Driver.MaxRtt;

    /// <summary>Monotonic time for the pure cores.</summary>
    /// <inheritdoc cref="LocalNode.Termination"/>
    public CancellationToken Termination => _node.Termination;

    public TimeSpan Now => TimeProvider.GetElapsedTime(_epoch);

    /// <summary>Something has happened that people may ask about later.</summary>
    public void Note(NodeEvent item) => _node.Note(item);

    /// <summary>Opens a link of the room's protocol to a peer.</summary>
    public ValueTask<Link> OpenLinkAsync(EndpointAddress address, CancellationToken cancellationToken) =>
        _node.OpenLinkAsync(protocol, address, _node.Termination, cancellationToken);

    /// <summary>The same time for a timestamp of the clock: equal timestamps give equal times.</summary>
    public TimeSpan TimeOf(long timestamp) => TimeProvider.GetElapsedTime(_epoch, timestamp);
}
