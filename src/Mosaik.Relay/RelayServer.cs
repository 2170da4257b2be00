using System.Net;
using Mosaik.Relay.Driver;

namespace Mosaik.Relay;

/// <summary>
/// A relay server, which forwards datagrams between nodes that cannot reach each other directly. It serves Mosaik nodes and nodes built on
/// the Rust library iroh.
/// </summary>
/// <remarks>
/// Traffic is end-to-end encrypted between the nodes. The relay sees only node ids and traffic volume. This class is thread-safe.
/// </remarks>
public sealed class RelayServer : IAsyncDisposable
{
    private readonly RelayServerDriver _driver;

    private RelayServer(RelayServerDriver driver) => _driver = driver;

    /// <summary>
    /// The endpoints that the relay listens on, including any ports that the operating system assigned.
    /// </summary>
    public IReadOnlyList<IPEndPoint> EndPoints => _driver.EndPoints;

    /// <summary>
    /// The relay URLs to configure on nodes, one for each listening address. The URLs use the certificate's host name if available.
    /// Otherwise they use a local IP address, which is not the public address if the host is behind NAT.
    /// </summary>
    public IReadOnlyList<Uri> Urls => _driver.Urls;

    /// <summary>
    /// The UDP port of the STUN service, which reports public addresses to clients, or null if the service is not
    /// running.
    /// </summary>
    public int? AddressPort => _driver.StunPort;

    /// <summary>The number of connected nodes.</summary>
    public int ConnectedNodes => _driver.ConnectedNodeCount;

    /// <summary>Starts a relay.</summary>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <returns>The relay, which accepts nodes until it is disposed.</returns>
    /// <exception cref="RelayServerException">
    /// An option is invalid, a port is in use, or the certificate cannot be read.
    /// </exception>
    public static ValueTask<RelayServer> StartAsync(RelayServerOptions? options = null, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return new ValueTask<RelayServer>(new RelayServer(RelayServerDriver.Start(options ?? new RelayServerOptions())));
    }

    /// <summary>Asks all nodes to reconnect after one second, and stops the relay.</summary>
    public ValueTask DisposeAsync() => _driver.DisposeAsync();
}
