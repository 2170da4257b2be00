using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>The node services that gossip depends on: identity, clock, scheduler and outbound connections.</summary>
internal sealed class GossipContext
{
    public required PeerId LocalId { get; init; }

    /// <summary>The node's initial address. <see cref="IGossip.OnAddressChanged"/> reports later changes.</summary>
    public required EndpointAddress Address { get; init; }

    /// <summary>The validated options.</summary>
    public required GossipOptions Options { get; init; }

    /// <summary>Connects to a peer by its id alone, within 10 s.</summary>
    public required Func<PeerId, CancellationToken, ValueTask<ITransportConnection>> ConnectAsync { get; init; }

    /// <summary>Receives peer addresses learned through gossip. Must not block or throw.</summary>
    public required Action<PeerId, IReadOnlyList<TransportAddress>> OnAddressesLearned { get; init; }

    public required Action<string, Exception> OnFailed { get; init; }

    public required TimeProvider TimeProvider { get; init; }

    public required TaskScheduler Scheduler { get; init; }

    public required RandomSource Random { get; init; }

    public required ILogger Logger { get; init; }

    public required GossipMetrics Metrics { get; init; }

    public static GossipContext Create(LocalNode node, GossipOptions options, RandomSource random, Meter meter, ILogger logger) => new()
    {
        LocalId = node.Id,
        Address = node.Address,
        Options = options,
        ConnectAsync = (peer, token) => node.ConnectAsync(WireProtocol.Announce, peer, token),
        OnAddressesLearned = (peer, addresses) =>
            node.UpdateAddresses((book, now) => book.Add(peer, AddressSource.Gossip, addresses, now)),
        OnFailed = node.Fail,
        TimeProvider = node.Links.TimeProvider,
        Scheduler = node.Links.Scheduler,
        Random = random,
        Logger = logger,
        Metrics = new GossipMetrics(meter, node.NetworkId),
    };
}
