using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport;

/// <summary>What a node tells the transport it creates.</summary>
public sealed record TransportOptions
{
    /// <summary>The identity to prove.</summary>
    public required SecretKey SecretKey { get; init; }

    /// <summary>Addresses to bind; empty = all interfaces, a port chosen by the system.</summary>
    public IReadOnlyList<IPEndPoint> BindAddresses { get; init; } = [];

    /// <summary>The node's clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>Where continuations run.</summary>
    public TaskScheduler Scheduler { get; init; } = TaskScheduler.Default;

    /// <summary>The node's source of randomness.</summary>
    public RandomSource Random { get; init; } = RandomSource.Cryptographic;

    /// <summary>Where to log; null = nowhere.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>Whether <c>SSLKEYLOGFILE</c> is honoured.</summary>
    public bool AllowKeyLogFromEnvironment { get; init; }

    /// <summary>How long to look for the next datagram before sleeping.</summary>
    public TimeSpan BusyPolling { get; init; }

    /// <summary>Bytes of the largest datagram.</summary>
    public int MaxDatagramSize { get; init; } = 1452;

    /// <summary>How fast the node sends.</summary>
    public CongestionControl CongestionControl { get; init; }

    /// <summary>Relays for peers that cannot be reached directly.</summary>
    public RelayMode Relay { get; init; } = RelayMode.Disabled;

    /// <summary>What private relays of <see cref="Relay"/> want to see; null = nothing.</summary>
    public string? RelayToken { get; init; }

    /// <summary>Whether relays are the only way, and no UDP socket is opened.</summary>
    public bool RelayOnly { get; init; }

    /// <summary>Whether a router in front of a node with relays is asked to forward a port.</summary>
    public bool PortMapping { get; init; } = true;

    /// <summary>Whether a node with relays and its peers guess ports, where a router gives each destination another one.</summary>
    public bool PortGuessing { get; init; } = true;

    /// <summary>How relays are reached; null = as the product does.</summary>
    internal IRelayNetwork? RelayNetwork { get; init; }

    /// <summary>Watches the network of this machine, until that is disposed.</summary>
    internal Func<Action, IDisposable> WatchNetwork { get; init; } = static changed => new NetworkWatch(changed);

    /// <summary>Opens datagram sockets; null = UDP of the operating system.</summary>
    public Func<IPEndPoint, IDatagramSocket>? SocketFactory { get; init; }

    /// <summary>Whose transport it is, and no secret.</summary>
    /// <returns>The text.</returns>
    public override string ToString() => $"{nameof(TransportOptions)} {{ {SecretKey.PeerId} }}";
}
