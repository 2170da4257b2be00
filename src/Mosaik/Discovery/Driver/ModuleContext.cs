using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Gives a module, such as streams or groups, access to the node's services: its identity, clock, scheduler, peer catalog and outbound
/// connections.
/// </summary>
internal abstract class ModuleContext(NetworkDiscovery discovery, WireProtocol protocol, ILogger logger)
{
    private readonly LocalNode _node = discovery.Driver.Node;
    private readonly long _startTimestamp = discovery.Driver.Node.Links.TimeProvider.GetTimestamp();

    public NetworkId NetworkId => _node.NetworkId;

    public PeerId LocalId => _node.Id;

    public string LocalName => _node.Name;

    public NetworkDiscovery Discovery => discovery;

    public TimeProvider TimeProvider { get; } = discovery.Driver.Node.Links.TimeProvider;

    public TaskScheduler Scheduler { get; } = discovery.Driver.Node.Links.Scheduler;

    /// <inheritdoc cref="LinkContext.Peers"/>
    public PeerMonitor Peers => _node.Links.Peers;

    public RandomSource Random => discovery.Driver.Random;

    public ILogger Logger => logger;

    /// <summary>Rate limits log messages that a remote peer can trigger.</summary>
    public LogLimiter LogLimiter { get; } = new(discovery.Driver.Node.Links.TimeProvider);

    /// <summary>Peers with a longer round-trip time are rejected. Null means no limit.</summary>
    public TimeSpan? MaxRtt => discovery.Driver.MaxRtt;

    /// <inheritdoc cref="LocalNode.Termination"/>
    public CancellationToken Termination => _node.Termination;

    /// <summary>The monotonic time to pass to the protocol state machines.</summary>
    public TimeSpan Now => TimeProvider.GetElapsedTime(_startTimestamp);

    /// <inheritdoc cref="LocalNode.IsSilent"/>
    public bool IsSilent(PeerId peer) => _node.IsSilent(peer);

    /// <summary>Adds an event to the node's diagnostic history.</summary>
    public void RecordEvent(NodeEvent item) => _node.RecordEvent(item);

    /// <summary>Opens a link to a peer with the module's protocol.</summary>
    public ValueTask<Link> OpenLinkAsync(EndpointAddress address, CancellationToken cancellationToken) =>
        _node.OpenLinkAsync(protocol, address, _node.Termination, cancellationToken);

    /// <summary>Converts a clock timestamp to the time scale of <see cref="Now"/>.</summary>
    public TimeSpan ToElapsedTime(long timestamp) => TimeProvider.GetElapsedTime(_startTimestamp, timestamp);
}
