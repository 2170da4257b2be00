using System.ComponentModel;
using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport;

/// <summary>The options that a node passes to its transport. Most are copied from <see cref="NetworkOptions"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record TransportOptions
{
    /// <summary>The identity key with which the transport authenticates to peers.</summary>
    public required SecretKey SecretKey { get; init; }

    /// <summary>
    /// The local addresses to bind. Empty (the default) means all interfaces, on a port that the operating system
    /// chooses.
    /// </summary>
    public IReadOnlyList<IPEndPoint> BindAddresses { get; init; } = [];

    /// <summary>The node's clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>The scheduler on which continuations run.</summary>
    public TaskScheduler Scheduler { get; init; } = TaskScheduler.Default;

    /// <summary>The node's source of randomness.</summary>
    public RandomSource Random { get; init; } = RandomSource.Cryptographic;

    /// <summary>The factory for the transport's loggers. Null (the default) disables logging.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>
    /// Whether TLS secrets are written to the file that <c>SSLKEYLOGFILE</c> names. The default is false.
    /// </summary>
    public bool AllowKeyLogFromEnvironment { get; init; }

    /// <summary>
    /// How long to spin while waiting for the next datagram before sleeping. Zero (the default) disables busy polling.
    /// </summary>
    public TimeSpan BusyPolling { get; init; }

    /// <summary>The maximum size of a sent datagram in bytes. The default is 1452.</summary>
    public int MaxDatagramSize { get; init; } = 1452;

    /// <summary>The congestion control algorithm. The default is CUBIC.</summary>
    public CongestionControl CongestionControl { get; init; }

    /// <summary>
    /// The relays to use when there is no direct path to a peer. The default is <see cref="RelayMode.Disabled"/>.
    /// </summary>
    public RelayMode Relay { get; init; } = RelayMode.Disabled;

    /// <summary>
    /// The access token for the private relays in <see cref="Relay"/>. Null (the default) sends no token.
    /// </summary>
    public string? RelayToken { get; init; }

    /// <summary>Whether all traffic goes through relays, so that no UDP socket is opened. The default is false.</summary>
    public bool RelayOnly { get; init; }

    /// <summary>Whether a node that uses relays asks its NAT router to forward a port. The default is true.</summary>
    public bool PortMapping { get; init; } = true;

    /// <summary>
    /// Whether a node that uses relays tries to traverse a symmetric NAT by guessing ports. The default is true.
    /// </summary>
    public bool PortGuessing { get; init; } = true;

    /// <summary>Overrides how relays are reached. Null means the production implementation.</summary>
    internal IRelayNetwork? RelayNetwork { get; init; }

    /// <summary>Starts monitoring the host's network for changes, until the result is disposed.</summary>
    internal Func<Action, IDisposable> WatchNetwork { get; init; } = static changed => new NetworkChangeWatcher(changed);

    /// <summary>
    /// A function that opens datagram sockets. Null (the default) uses the operating system's UDP sockets.
    /// </summary>
    public Func<IPEndPoint, IDatagramSocket>? SocketFactory { get; init; }

    /// <summary>Returns a string with the node's id. It contains no secrets.</summary>
    /// <returns>The string.</returns>
    public override string ToString() => $"{nameof(TransportOptions)} {{ {SecretKey.PeerId} }}";
}
